/** Draws stat and table panels. */
import type { ContentOf, Place } from './model.ts';

function part(parent: HTMLElement, tag: string, className: string, text = ''): HTMLElement {
  const element = document.createElement(tag);
  element.className = className;
  element.textContent = text;
  parent.append(element);
  return element;
}

export function drawStat(
  { tiles, isFilled }: ContentOf<'stat'>,
  { element, width, height }: Place,
): void {
  const row = part(element, 'div', 'tiles');
  row.style.height = `${height}px`;
  for (const { title, text, color = '' } of tiles) {
    const tile = part(row, 'div', 'tile');
    if (title !== '') part(tile, 'div', 'small', title);
    const value = part(tile, 'div', 'big', text);
    const characterWidth = width / tiles.length / Math.max(3, text.length);
    value.style.fontSize = `${Math.min(height * 0.5, characterWidth * 1.5, 56)}px`;
    if (isFilled) Object.assign(element.parentElement!.style, { background: color, color: '#000' });
    else value.style.color = color;
  }
}

export function drawTable({ columns, widths, rows }: ContentOf<'table'>, { element }: Place): void {
  const table = part(element, 'table', '');
  const head = part(table, 'tr', '');
  element.style.overflowY = 'auto';
  for (const [at, name] of columns.entries()) {
    part(head, 'th', '', name).style.width = widths[at] ? `${widths[at]}px` : '';
  }
  for (const row of rows) {
    const line = part(table, 'tr', '');
    for (const { text, color = '', link } of row) {
      if (link === undefined) part(line, 'td', '', text).style.color = color;
      else part(part(line, 'td', ''), 'a', '', text).setAttribute('href', link);
    }
  }
}
