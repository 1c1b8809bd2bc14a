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
}

/** Wraps a finished panel as a builder. */
const asIs = (panel: Panel) => ({ build: () => panel });

export function placeSections(builder: DashboardBuilder, sections: readonly Section[]): void {
  let y = 0;
  let id = 1;
  for (const { title, height, panels } of sections) {
    const row = new RowBuilder(title).id(id++).gridPos({ x: 0, y, w: COLUMNS, h: 1 });
    // `withRow` would compute its own position, so the row is added as a panel.
    builder.withPanel(asIs(row.build() as unknown as Panel));
    y += 1;
    let x = 0;
    for (const panel of panels) {
      if (x + panel.width > COLUMNS) {
        x = 0;
        y += height;
      }
      builder.withPanel(asIs(panel.build({ x, y, h: height, id: id++ })));
      x += panel.width;
    }
    y += height;
  }
}
