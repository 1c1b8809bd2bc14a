import { describe, expect, test } from 'vitest';
import { A, append, B, C, configWith, entry, OracleFixture, replicated, vote } from './fixture.ts';

describe('the configuration checker reports I-14 if', () => {
  test('a leader has two unapplied config entries', () => {
    const fixture = OracleFixture.led();
    fixture.configs.set('config 1', configWith(3)).set('config 2', configWith(3));
    fixture.store(A, {}, [entry(3, 2, 'config 1'), entry(4, 2, 'config 2')]);
    fixture.view(A, { last: 4 });
    expect(fixture.violated).toBe('I-14');
  });

  test('a leader proposes a configuration before committing an entry of its own term', () => {
    const fixture = OracleFixture.led();
    fixture.elect(B, 3, [C]);
    fixture.send(B, C, append(3, 3, 2, [entry(4, 3, 'config 1')]));
    expect(fixture.violated).toBe('I-14');
  });

  test('a member campaigns with a committed but unapplied configuration', () => {
    const fixture = OracleFixture.led();
    fixture.configs.set('config 1', configWith(3));
    replicated(fixture, 'config 1');
    fixture.view(A, { commit: 3 });
    fixture.view(B, { commit: 3, role: 'preCandidate' });
    expect(fixture.violated).toBe('I-14');
  });

  test('a member becomes leader with the votes of a minority', () => {
    const fixture = OracleFixture.led();
    fixture.elect(B, 3, []);
    expect(fixture.violated).toBe('I-14');
  });

  test('a candidate reaches a majority only by counting the vote of a non-voter', () => {
    const fixture = OracleFixture.led();
    const config = configWith(3);
    fixture.configs.set('config 1', { ...config, nodes: config.nodes.slice(0, 2) });
    replicated(fixture, 'config 1');
    fixture.commitEverywhere(3);
    fixture.elect(B, 3, [C]);
    expect(fixture.violated).toBe('I-14');
  });

  test('two members could win the same term with disjoint quorums', () => {
    const fixture = OracleFixture.led();
    const config = configWith(3);
    const alone = config.nodes.filter(({ id }) => id === 3);
    fixture.configs.set('config 1', { ...config, nodes: alone });
    fixture.store(C, { term: 2 }, [entry(3, 2, 'config 1')]);
    fixture.view(C, { last: 3, applied: 3 });
    fixture.failures.length = 0;
    fixture.store(C, { term: 3, vote: 3 });
    fixture.send(C, B, vote(3, 3, 2));
    expect(fixture.violated).toBe('I-14');
  });

  test('a removed node id is reused', () => {
    const fixture = OracleFixture.led();
    const config = configWith(3);
    fixture.configs.set('config 1', { ...config, nodes: config.nodes.slice(0, 2) });
    fixture.configs.set('config 2', config);
    for (const node of [A, B, C]) fixture.store(node, {}, [entry(3, 2, 'config 1')]);
    fixture.commitEverywhere(3);
    for (const node of [A, B, C]) fixture.store(node, {}, [entry(4, 2, 'config 2')]);
    fixture.commitEverywhere(4);
    expect(fixture.violated).toBe('I-14');
  });

  test('a member counts votes by a configuration other than the one in its log', () => {
    const fixture = OracleFixture.led();
    const config = configWith(3);
    fixture.configs.set('config 1', { ...config, nodes: config.nodes.slice(0, 2) });
    const conf = { voters: [1, 2, 3], outgoing: [], learners: [], learnersNext: [] };
    fixture.statuses.set(B, { term: 2, progress: [], conf } as never);
    replicated(fixture, 'config 1');
    fixture.commitEverywhere(3);
    expect(fixture.violated).toBe('I-14');
  });
});
