/** Reads the advice in the output of a failed command, as an operator would. The function is pure. */
import { HOSTS, STRANGER } from './plan.ts';

export interface Advice {
  /** `machine` is null for the administrator's own machine. */
  readonly commands: readonly { readonly machine: string | null; readonly command: string }[];
  /** The flags that the output offers, under any condition. */
  readonly flags: readonly string[];
  readonly asksToRepeat: boolean;
}

const MACHINE = new RegExp(`\\b(?:${[...HOSTS, STRANGER].join('|')})\\b`, 'g');

/** Omits commands that have a placeholder, or that depend on a condition, such as a lost machine. */
export function readAdvice(output: string): Advice {
  const text = output.replace(/\s+/g, ' ');
  // Such a condition applies to all later sentences.
  const steps = text.replace(/\bIf [^.]* as follows\b.*/, '');
  const commands = [...steps.matchAll(/"((?:cairn|ssh|systemctl) [^"]+)"/g)].flatMap((match) => {
    const [command, before] = [match[1]!, text.slice(0, match.index)];
    const sentence = before.split(/\. /).at(-1)!;
    if (/\b[A-Z]{3,}\b/.test(command) || /\b(?:If|To|Otherwise)\b/.test(sentence)) return [];
    const machine = command.startsWith('systemctl') ? before.match(MACHINE)?.at(-1) : null;
    return machine === undefined ? [] : { machine, command };
  });
  return {
    // Several machines may give the same advice.
    commands: [...new Map(commands.map((it) => [`${it.machine} ${it.command}`, it])).values()],
    flags: [...new Set(text.match(/(?<= )--[a-z-]+/g))],
    asksToRepeat: /\brepeat\b|\bagain\b/i.test(text),
  };
}
