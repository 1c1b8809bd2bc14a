/** The rendered dashboard that the server sends, and the drawing area of a panel. */
import type { renderDashboard } from '../src/dashboard.js';
import type { Content } from '../src/render.js';

export type Dashboard = Awaited<ReturnType<typeof renderDashboard>>;
export type Panel = Dashboard['panels'][number];
export type ContentOf<Kind> = Extract<Content, { readonly kind: Kind }>;

/** A panel's drawing area in pixels, and its time range in seconds. */
export interface Place {
  readonly element: HTMLElement;
  readonly width: number;
  readonly height: number;
  readonly from: number;
  readonly to: number;
}
