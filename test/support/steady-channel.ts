/**
 * Defines a channel with three times the default election timeout, for a test that asserts its leader,
 * term or elections. On a busy machine, a short pause of the leader would otherwise cause an election.
 */
export const steadyChannel = (name: string): string =>
  `channel: ${name}\nraft: { electionTicks: 30 }\n`;
