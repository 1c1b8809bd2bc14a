/**
 * The shell commands of the manual, as a reader copies them.
 *
 * Each line of a code block is one command, without its trailing comment. A block counts as a single
 * command if it has a loop or a continuation line, or if it is meant for several machines.
 */

interface Block {
  readonly language: string;
  readonly text: string;
}

function blocksOf(markdown: string): Block[] {
  const blocks: Block[] = [];
  let open: { language: string; lines: string[] } | null = null;
  for (const line of markdown.split('\n')) {
    if (!line.startsWith('```')) open?.lines.push(line);
    else if (open === null) open = { language: line.slice(3), lines: [] };
    else {
      blocks.push({ language: open.language, text: open.lines.join('\n') });
      open = null;
    }
  }
  return blocks;
}

const isScript = (text: string): boolean =>
  /\\$|<<'?END|^(export|for|path=|ssh|systemctl)\b/m.test(text);

function linesOf({ language, text }: Block): string[] {
  const lines = text.split('\n');
  if (language === 'sh') return lines.map((line) => line.replace(/ +# .*$/, ''));
  if (language === 'console') return lines.flatMap((line) => /^\$ (.*)/.exec(line)?.[1] ?? []);
  // A block without a language lists commands with their descriptions.
  const listed = language === '' ? lines : [];
  return listed
    .filter((line) => /^(npm|nats) /.test(line))
    .map((line) => line.replace(/ {2,}.*/, ''));
}

export function shellCommandsIn(markdown: string): string[] {
  const commands = blocksOf(markdown).flatMap((block) =>
    block.language === 'sh' && isScript(block.text) ? [block.text] : linesOf(block),
  );
  return commands
    .map((command) => command.replace('node_modules/.bin/cairn', 'cairn').trim())
    .filter((command) => command !== '' && !command.startsWith('#'));
}
