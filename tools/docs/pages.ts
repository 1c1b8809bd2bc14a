/** Lists the generated files with their paths, except the library reference, which needs the compiler. */
import { cliPage } from './cli-page.ts';
import { configurationPage } from './configuration-page.ts';
import { errorsPage } from './errors-page.ts';
import { healthPage } from './health-page.ts';
import { httpPage } from './http-page.ts';
import { limitsPage } from './limits-page.ts';
import { metricsPage } from './metrics-page.ts';
import { rulesManifest } from './rules-manifest.ts';

/** Paths are relative to the checkout. */
export async function generatedPages(): Promise<ReadonlyMap<string, string>> {
  return new Map([
    ['docs/reference/errors.md', errorsPage()],
    ['docs/reference/health.md', healthPage()],
    ['docs/reference/configuration.md', configurationPage()],
    ['docs/reference/limits.md', await limitsPage()],
    ['docs/reference/metrics.md', metricsPage()],
    ['docs/reference/cli.md', cliPage()],
    ['docs/reference/http.md', await httpPage()],
    ['deploy/kubernetes/monitoring/rules.yaml', rulesManifest()],
  ]);
}
