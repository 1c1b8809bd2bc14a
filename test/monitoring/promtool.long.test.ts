/** Validates the configuration and the rules with promtool, and runs the unit tests of queries. */
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { temporaryFolder } from '../support/folder.ts';
import {
  dashboards,
  fillVariables,
  panelsOf,
  prometheusFolder,
  ruleFiles,
  ruleTestsFolder,
} from './dashboard-files.ts';
import { hasPromtool, PROMTOOL_TIMEOUT_MS, promtool } from './promtool.ts';

test.skipIf(!hasPromtool).each([
  ['config', ['prometheus.yml']],
  ['rules', ruleFiles],
])('promtool accepts the %s', (kind, files) => {
  const { isContent, text } = promtool(['check', kind, ...files], prometheusFolder);
  expect(isContent, text).toBe(true);
});

test.skipIf(!hasPromtool)(
  'every rule passes its unit test',
  { timeout: PROMTOOL_TIMEOUT_MS },
  () => {
    const files = readdirSync(ruleTestsFolder);
    const { isContent, text } = promtool(['test', 'rules', ...files], ruleTestsFolder);
    expect(isContent, text).toBe(true);
  },
);

const steady = { height: '900+5x60', transactions_total: '500+5x60' };
const restored = { height: '900+0x40 700+0x20', transactions_total: '0+0x60', size: '3x40 0x20' };

test.skipIf(!hasPromtool).each([
  ['a quiet channel', [{ height: '50+0x40 51+0x20', transactions_total: '50+0x40 51+0x20' }]],
  ['a new channel', [{ height: '1+0x40 2+0x20', transactions_total: '0+0x40 1+0x20' }]],
  ['a restarted member', [steady, { ...steady, transactions_total: '500+5x40 0+5x20' }]],
  ['a restored member', [steady, restored]],
])('blocks of one transaction give equal rates of blocks and transactions for %s', (_, members) => {
  const panel = dashboards
    .flatMap(panelsOf)
    .find(({ title }) => title === 'Transactions and blocks')!;
  const [transactions, blocks] = panel.targets!.map(({ expr }) => fillVariables(expr));
  const series = members.flatMap((member, at) => {
    const target = `job="cairn",instance="orderer${at}"`;
    const metrics = {
      cairn_ledger_height: member.height,
      cairn_ledger_transactions_total: member.transactions_total,
      cairn_raft_cluster_size: 'size' in member ? member.size : '3x60',
      cairn_raft_leader_id: '1x60',
    };
    return [
      { series: `up{${target}}`, values: '1x60' },
      ...Object.entries(metrics).map(([name, values]) => ({
        series: `${name}{${target},channel="mychannel"}`,
        values,
      })),
    ];
  });
  const checks = ['212s', '242s', '272s'].map((time) => ({
    expr: `round(sum(${blocks}) / sum(${transactions}), 0.001)`,
    eval_time: time,
    exp_samples: [{ labels: '{}', value: 1 }],
  }));
  const folder = temporaryFolder();
  const tests = [{ interval: '5s', input_series: series, promql_expr_test: checks }];
  writeFileSync(join(folder, 'test.yml'), JSON.stringify({ tests }));
  const { isContent, text } = promtool(['test', 'rules', 'test.yml'], folder);
  expect(isContent, text).toBe(true);
});
