/** The panel ids of the runbooks. Keep the entry of a removed runbook, so that its id is not reused. */
import { posix } from 'node:path';
import { checkPanelIds } from './panel-ids.ts';

const ids: Readonly<Record<string, number>> = {
  'alerts.md#cairnawaitingconsent': 1,
  'alerts.md#cairnchannelfailed': 2,
  'alerts.md#cairnchannelforked': 3,
  'alerts.md#cairnchannelunavailable': 4,
  'alerts.md#cairnclocksapart': 5,
  'alerts.md#cairndatadamaged': 6,
  'alerts.md#cairndiskalmostfull': 7,
  'alerts.md#cairnfollowerlags': 8,
  'alerts.md#cairnmembersdown': 9,
  'alerts.md#cairnnatsdisconnected': 10,
  'alerts.md#cairnnoleader': 11,
  'alerts.md#cairnnotcertified': 12,
  'alerts.md#cairnoldblocksstay': 13,
  'alerts.md#cairnonefailurefromstopping': 14,
  'alerts.md#cairnordererdown': 15,
  'alerts.md#cairnoverloaded': 16,
  'alerts.md#cairnpeersilent': 17,
  'alerts.md#cairnreleasesapart': 18,
  'alerts.md#cairnslowdisk': 19,
  'alerts.md#cairnsubmissionsfailing': 20,
  'alerts.md#cairnsubmissionsstuck': 21,
  'operate.md': 22,
  'recover.md': 23,
  'upgrade.md': 24,
  'alerts.md#cairnblocksrefused': 25,
  'alerts.md#cairntwohistories': 26,
};

/** `runbook` is a path in the manual. Throws if it has no id, or if two runbooks share an id. */
export function runbookIdOf(runbook: string): number {
  const name = posix.basename(runbook);
  const panels = [...new Set([...Object.keys(ids), name])].map((title) => ({
    title,
    id: ids[title],
  }));
  checkPanelIds('grafana/src/runbook-ids.ts', panels);
  return ids[name]!;
}
