/**
 * Parses the transcripts in a Markdown page. Lines that start with `$ ` are commands, and the lines
 * after them are their output.
 *
 * Values that vary between runs, such as hashes, times, terms and the leader, are normalized before
 * comparison.
 */

export interface TranscriptStep {
  readonly command: string;
  /** The arguments after `cairn`. */
  readonly words: readonly string[];
  readonly output: string;
}

const fence = /^```console\n([\s\S]*?)^```$/gm;

/** Splits words as a shell does, supporting only spaces and single quotes. */
export function wordsOf(command: string): string[] {
  return [...command.matchAll(/'([^']*)'|(\S+)/g)].map(([, quoted, bare]) => quoted ?? bare ?? '');
}

export function transcriptIn(markdown: string): TranscriptStep[] {
  const text = Array.from(markdown.matchAll(fence), ([, lines]) => lines).join('');
  return text.split(/^\$ /m).flatMap((step) => {
    const [command = '', ...output] = step.trimEnd().split('\n');
    const [program, ...words] = wordsOf(command);
    if (program !== 'cairn') return [];
    return [{ command, words, output: output.join('\n') }];
  });
}

const changing: readonly (readonly [RegExp, string])[] = [
  [/\b[0-9a-f]{12,64}\b/g, '<hash>'],
  [/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/g, '<time>'],
  [/\b(term +)\d+/g, '$1<term>'],
  [/\b(proposer +)orderer\d+/g, '$1<orderer>'],
  [/\b(signed by +)orderer\d.*/g, '$1<orderers>'],
  [/\b(based on +)\d+ keys?, .*/g, '$1<keys>'],
];

export function withoutWhatChanges(output: string): string {
  return changing.reduce(
    (text, [pattern, replacement]) => text.replace(pattern, replacement),
    output.trimEnd(),
  );
}
