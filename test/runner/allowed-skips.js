/** The only tests that `npm test -- --strict` may skip. `name` matches a test's full name. */
const ALLOWED_SKIPS = [
  {
    file: 'test/monitoring/grafana.long.test.ts',
    name: /in real Grafana/,
    reason: 'Neither Debian nor conda-forge has Grafana. .ci/compose queries a real one.',
  },
  {
    file: 'test/monitoring/site-alerts.long.test.ts',
    name: /^Within five minutes/,
    reason: "This campaign waits for the alerts' real delays, and needs CAIRN_CAMPAIGN=full.",
  },
  {
    file: 'test/monitoring/',
    name: /a lost quorum is shown if the dead targets leave discovery$/,
    reason: 'The case runs only with a scrape interval of 5 s.',
  },
  {
    file: 'packages/client/test/inputs.long.test.ts',
    name: /^(light|LightClient|LightClient update|verifyProof) rejects an unknown option/,
    reason: 'These calls also run in browsers, and have no table of checks.',
  },
];

/** Returns why this test may be skipped, or undefined. The path is relative to the checkout. */
export const reasonToSkip = (path, fullName) =>
  ALLOWED_SKIPS.find(({ file, name }) => path.startsWith(file) && name.test(fullName))?.reason;
