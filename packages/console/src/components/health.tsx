/** Shows a channel's verdict, and its problems with their next steps. */
import { clusterHref } from '../browser/routes.ts';
import type { ChannelStatus } from '../model/api.ts';
import { describeHealth, type HealthLabel, problemTitle } from '../model/channel-health.ts';
import type { ChannelWatch, WatchProps } from '../model/channel-watch.ts';

/** An unresponsive orderer can also delay the live view, which must not hide the incident. */
export function shownStatus({ outage, status: { current } }: ChannelWatch): ChannelStatus | null {
  const isIncident = outage?.code === 'SLOW' && current?.verdict !== 'healthy';
  return outage === null || isIncident ? current : null;
}

function labelOf(watch: ChannelWatch): HealthLabel {
  const [{ outage }, { failure }, status] = [watch, watch.status, shownStatus(watch)];
  if (status !== null) return describeHealth(status);
  if (outage !== null)
    return { tone: outage.code === 'SLOW' ? 'quiet' : 'bad', text: outage.message };
  return { tone: 'quiet', text: failure === null ? 'Connecting …' : `Unknown: ${failure}` };
}

export function HealthLine({ watch }: WatchProps) {
  const { tone, text } = labelOf(watch);
  return (
    <p class={`health ${tone}`} role="status">
      <a href={clusterHref(watch.info.channel)}>{text}</a>
    </p>
  );
}

export function Problems({ watch }: WatchProps) {
  const { problems = [], cause } = shownStatus(watch) ?? {};
  if (problems.length === 0) return null;
  const codes = [...new Set(problems.map(({ code }) => code))];
  codes.sort((one, other) => Number(other === cause) - Number(one === cause));
  return (
    <section class="problems">
      <h2>Problems</h2>
      <ul>
        {codes.map((code) => {
          const alike = problems.filter((problem) => problem.code === code);
          const { severity } = alike[0]!;
          const nextSteps = [...new Set(alike.map(({ nextStep }) => nextStep))];
          return (
            <li key={code}>
              <b class={severity === 'error' ? 'bad' : 'warning'}>{problemTitle(code)}.</b>{' '}
              {alike.map(({ message }) => message).join(' ')}
              {nextSteps.map((nextStep) => (
                <div key={nextStep} class="quiet">
                  {nextStep}
                </div>
              ))}
            </li>
          );
        })}
      </ul>
    </section>
  );
}
