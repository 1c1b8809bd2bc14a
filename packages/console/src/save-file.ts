/** Saves a blob as a browser download. */
export function saveFile(name: string, content: Blob): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(content);
  link.download = name;
  link.click();
  // The download will have started by the time the URL is revoked.
  setTimeout(() => URL.revokeObjectURL(link.href), 10_000);
}
