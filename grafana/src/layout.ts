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
  readonly title: string;
  /** The height of each panel in grid units of 30 pixels. */
  readonly height: number;
  readonly panels: readonly PlacedPanel[];
  /** Set for optional features, whose panels are empty on a default cluster. */
  readonly isCollapsed?: boolean;
}

/** Wraps a finished panel as a builder. */
const asIs = (panel: Panel) => ({ build: () => panel });

export function placeSections(builder: DashboardBuilder, sections: readonly Section[]): void {
  let y = 0;
  let id = 1;
  for (const { title, height, panels, isCollapsed = false } of sections) {
    const row = new RowBuilder(title).id(id++).gridPos({ x: 0, y, w: COLUMNS, h: 1 }).build();
    const place = { x: 0, y: y + 1 };
    const placed = panels.map((panel) => {
      if (place.x + panel.width > COLUMNS) Object.assign(place, { x: 0, y: place.y + height });
      const built = panel.build({ ...place, h: height, id: id++ });
      place.x += panel.width;
      return built;
    });
    // Grafana stores the panels of a collapsed row inside the row, where they take no space.
    const added = isCollapsed ? [{ ...row, collapsed: true, panels: placed }] : [row, ...placed];
    // `withRow` would compute its own position, so the row is added as a panel.
    for (const panel of added) builder.withPanel(asIs(panel as Panel));
    y = isCollapsed ? y + 1 : place.y + height;
  }
}
