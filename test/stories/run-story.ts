/** Runs a story and records the output of each command. */
import { diagramOf } from './columns.ts';
import { orderersIn, runCommand } from './commands.ts';
import { type Part, partsOf, storyOf } from './script.ts';
import { StoryCluster } from './story-cluster.ts';

/** Returns the story with the output of each command updated. */
export function runStory(story: string): string {
  let storyCluster: StoryCluster | null = null;
  const played = partsOf(story).map((part): Part => {
    if (part.kind === 'prose') return part;
    try {
      storyCluster ??= new StoryCluster(orderersIn(part.text));
      return { ...part, shown: shownBy(storyCluster, part.text) };
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      throw new Error(`> ${part.text}\n${reason}`, { cause: error });
    }
  });
  return storyOf(played);
}

function shownBy(storyCluster: StoryCluster, command: string): string[] {
  const shown = runCommand(storyCluster, command);
  return [...diagramOf(storyCluster.recorder.take(), storyCluster.names), ...shown];
}
