/**
 * Stacks sections vertically and places their panels from left to right on a 24-column grid. All
 * positions are computed, so panels cannot overlap.
 */
import {
  type DashboardBuilder,
  type Panel,
  RowBuilder,
} from '@grafana/grafana-foundation-sdk/dashboard';
import type { PlacedPanel } from './panels.ts';

const COLUMNS = 24;

export interface Section {
  /** The heading, which Grafana stores as a panel. Sections without one must precede the others. */
  readonly row?: Pick<PlacedPanel, 'id' | 'title'>;
  /** The height of each panel in grid units of 30 pixels. */
  readonly height: number;
  readonly panels: readonly PlacedPanel[];
  /** Set for internals and optional features. */
  readonly isCollapsed?: boolean;
}

/** Wraps a finished panel as a builder. */
const asIs = (panel: Panel) => ({ build: () => panel });

export function placeSections(builder: DashboardBuilder, sections: readonly Section[]): void {
  let y = 0;
  for (const { row, height, panels, isCollapsed = false } of sections) {
    const gridPos = { x: 0, y, w: COLUMNS, h: 1 };
    const rows =
      row === undefined ? [] : [new RowBuilder(row.title).id(row.id).gridPos(gridPos).build()];
    const place = { x: 0, y: y + rows.length };
    const placed = panels.map((panel) => {
      if (place.x + panel.width > COLUMNS) Object.assign(place, { x: 0, y: place.y + height });
      const built = panel.build({ ...place, h: height });
      place.x += panel.width;
      return built;
    });
    // Grafana stores the panels of a collapsed row inside the row, where they take no space.
    const added = isCollapsed
      ? rows.map((built) => ({ ...built, collapsed: true, panels: placed }))
      : [...rows, ...placed];
    // `withRow` would compute its own position, so the row is added as a panel.
    for (const panel of added) builder.withPanel(asIs(panel as Panel));
    y = isCollapsed ? y + 1 : place.y + height;
  }
}
