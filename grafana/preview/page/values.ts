/** Draws stat and table panels. */
import type { ContentOf, Place } from './model.ts';

function part(parent: HTMLElement, tag: string, className: string, text = ''): HTMLElement {
  const element = document.createElement(tag);
  element.className = className;
  element.textContent = text;
  parent.append(element);
  return element;
}

export function drawStat({ tiles }: ContentOf<'stat'>, { element, width, height }: Place): void {
  const row = part(element, 'div', 'tiles');
  row.style.height = `${height}px`;
  for (const { title, text, color = '' } of tiles) {
    const tile = part(row, 'div', 'tile');
    if (title !== '') part(tile, 'div', 'small', title);
    const value = part(tile, 'div', 'big', text);
    const characterWidth = width / tiles.length / Math.max(3, text.length);
    value.style.fontSize = `${Math.min(height * 0.5, characterWidth * 1.5, 56)}px`;
    value.style.color = color;
  }
}

export function drawTable({ columns, rows }: ContentOf<'table'>, { element }: Place): void {
  const table = part(element, 'table', '');
  const head = part(table, 'tr', '');
  for (const name of columns) part(head, 'th', '', name);
  for (const row of rows) {
    const line = part(table, 'tr', '');
    for (const { text, color = '' } of row) part(line, 'td', '', text).style.color = color;
  }
}
