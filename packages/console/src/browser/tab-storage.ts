/**
 * Per-tab storage. Browsers can block storage entirely: with cookies disabled, even accessing
 * `sessionStorage` throws. Values then last only as long as the page, which is why the console
 * never reloads itself.
 */
const values = new Map<string, string>();

/** Returns null if the browser blocks storage. */
function inStorage<T>(use: (storage: Storage) => T): T | null {
  try {
    return use(sessionStorage);
  } catch {
    return null;
  }
}

export const readStored = (name: string): string | null =>
  values.get(name) ?? inStorage((storage) => storage.getItem(name));

export function writeStored(name: string, value: string): void {
  values.set(name, value);
  inStorage((storage) => storage.setItem(name, value));
}

export function removeStored(name: string): void {
  values.delete(name);
  inStorage((storage) => storage.removeItem(name));
}
