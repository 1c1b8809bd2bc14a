/** Opens the published entry points in the compiler, for the API record and the library reference. */
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { API, type Checker, type Symbol as Declared } from 'typescript/sync';

const entryPoints = {
  client: 'packages/client/src/index.ts',
  'client/administration': 'packages/client/src/administration.ts',
  'client/verification': 'packages/client/src/verification.ts',
  testing: 'packages/testing/src/index.ts',
};

/** Only the library constructs these classes, from parts that it does not export. */
export const INTERNAL_CONSTRUCTORS = ['ChannelClient', 'ChannelKey'];

/** Returns false for the declarations of the standard library and of dependencies. */
export const isOwn = ({ declarations }: Declared): boolean =>
  !declarations.some(({ path }) => /node_modules|^bundled:/.test(path));

/** Calls `use` with the module of each entry point of a checkout, while the compiler is running. */
export function withPublishedModules<T>(
  checkout: string,
  use: (checker: Checker, modules: ReadonlyMap<string, Declared>) => T,
): T {
  const entries = Object.entries(entryPoints)
    .map(([name, path]) => ({ name, file: join(checkout, path) }))
    .filter(({ file }) => existsSync(file));
  const directory = mkdtempSync(join(tmpdir(), 'cairn-api-'));
  const compiler = new API({ cwd: checkout });
  try {
    const project = join(directory, 'tsconfig.json');
    const files = entries.map(({ file }) => file);
    writeFileSync(project, JSON.stringify({ extends: join(checkout, 'tsconfig.json'), files }));
    const { program, checker } = compiler
      .createSnapshot({ openProjects: [project] })
      .getProjects()[0]!;
    const openModule = (file: string) => checker.getSymbolAtLocation(program.getSourceFile(file)!)!;
    return use(checker, new Map(entries.map(({ name, file }) => [name, openModule(file)])));
  } finally {
    compiler.close();
    rmSync(directory, { recursive: true });
  }
}
