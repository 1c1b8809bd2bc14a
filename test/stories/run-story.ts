/**
 * Plays a story and writes down what came of each command.
 */
import { diagramOf } from './columns.ts';
import { orderersIn, runCommand } from './commands.ts';
import { type Part, partsOf, storyOf } from './script.ts';
import { StoryCluster } from './story-cluster.ts';

/** The same story with what its commands show now. */
export function runStory(story: string): string {
  let theatre: StoryCluster | null = null;
  const played = partsOf(story).map((part): Part => {
    if (part.kind === 'prose') return part;
    try {
      theatre ??= new StoryCluster(orderersIn(part.text));
      return { ...part, shown: shownBy(theatre, part.text) };
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new Error(`> ${part.text}\n${reason}`, { cause: error });
    }
  });
  return storyOf(played);
}

function shownBy(theatre: StoryCluster, command: string): string[] {
  const shown = runCommand(theatre, command);
  return [...diagramOf(theatre.teller.take(), theatre.names), ...shown];
}
