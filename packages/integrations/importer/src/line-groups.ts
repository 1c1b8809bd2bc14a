/** Summarizes a set of lines for a message, such as `line 1, lines 4 to 9`. */
import { formatRange } from '@cairn/toolkit';

const GROUPS_SHOWN = 5;

export class LineGroups {
  /**
   * Holds at most one more group than a message shows, which is enough to tell that some were
   * omitted.
   */
  readonly #groups: { readonly first: number; last: number }[] = [];
  #isInGroup = false;

  /** Call this for every record, in order. */
  see(line: number, isMember: boolean): void {
    const isFirst = isMember && !this.#isInGroup;
    this.#isInGroup = isMember;
    if (isFirst && this.#groups.length <= GROUPS_SHOWN) {
      this.#groups.push({ first: line, last: line });
    } else if (isMember) this.#groups.at(-1)!.last = line;
  }

  toString(): string {
    const shown = this.#groups.slice(0, GROUPS_SHOWN);
    const more = this.#groups.length > GROUPS_SHOWN ? ' and others' : '';
    return `${shown.map(({ first, last }) => formatRange('line', first, last)).join(', ')}${more}`;
  }
}
