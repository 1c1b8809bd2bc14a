/** Compares two versions of a channel's settings, for the CLI and the console to display. */

export interface SettingChange {
  /** The dotted path, such as `batch.timeoutMs`. */
  readonly setting: string;
  /** Null if the setting was added. */
  readonly before: string | null;
  /** Null if the setting was removed. */
  readonly after: string | null;
}

/** Returns the text for a value, or an object whose fields are compared individually. */
type Display = (value: unknown) => string | object;

function flatten(section: object, display: Display, prefix = ''): [string, string][] {
  return Object.entries(section).flatMap(([name, value]): [string, string][] => {
    const shown = display(value);
    if (typeof shown === 'string') return [[prefix + name, shown]];
    return flatten(shown, display, `${prefix}${name}.`);
  });
}

/** Lists the changed and removed settings in their original order, and then the added ones. */
export function compareSettings(before: object, after: object, display: Display): SettingChange[] {
  const old = new Map(flatten(before, display));
  const now = new Map(flatten(after, display));
  return [...new Set([...old.keys(), ...now.keys()])]
    .filter((setting) => old.get(setting) !== now.get(setting))
    .map((setting) => ({
      setting,
      before: old.get(setting) ?? null,
      after: now.get(setting) ?? null,
    }));
}
