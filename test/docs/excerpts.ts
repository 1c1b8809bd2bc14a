/**
 * Fills in a page's story excerpts. Each one is a code block after a marker such as this:
 *
 *   <!-- test/stories/start-up-election.txt: start all | show logs 2 -->
 *
 * The marker lists the commands whose output to include. A number selects among repeated commands.
 * A final `only orderer1` omits the rows of the other orderers.
 */
import { pieceOf } from '../stories/script.ts';

const excerpt = /(<!-- (test\/stories\/[\w-]+\.txt): (.+) -->\n```text\n)[^`]*(```)/g;

/** Returns the page with its excerpts updated from the stories. */
export function withExcerpts(page: string, storyAt: (path: string) => string): string {
  return page.replace(excerpt, (_, head: string, path: string, commands: string, end: string) => {
    const pieces = commands.split(' | ').map((each) => {
      const [, command = each, count = '1', only] =
        /^(.*?)(?: (\d+))?(?: only (\w+))?$/.exec(each) ?? [];
      const piece = pieceOf(storyAt(path), command, Number(count));
      if (only === undefined) return piece;
      return piece.replace(/\n {2}(orderer\d+) .*/g, (row, name) => (name === only ? row : ''));
    });
    return `${head}${pieces.join('\n')}\n${end}`;
  });
}
