/**
 * Shares one rendered metrics page between concurrent scrapes. With many channels, rendering is
 * expensive.
 *
 * Each rendering is followed by a pause of nine times its duration, up to one second, so scrapes
 * normally use at most about a tenth of the process's time. A scrape that arrives during the pause
 * waits for the next page, so its values are never older than the request.
 */
import { setImmediate, setTimeout } from 'node:timers/promises';

const RENDER_PAUSE_FACTOR = 9;
const PAGE_PAUSE_MS_MAX = 1_000;

export class MetricsRenderThrottle<Page> {
  readonly #render: () => Promise<Page>;
  #next: Promise<Page> | null = null;
  #pause: Promise<unknown> = Promise.resolve();

  constructor(render: () => Promise<Page>) {
    this.#render = render;
  }

  text(): Promise<Page> {
    this.#next ??= this.#renderNext();
    return this.#next;
  }

  async #renderNext(): Promise<Page> {
    await this.#pause;
    // Let scrapes that arrived together share the page.
    await setImmediate();
    this.#next = null;
    const startedAtMs = performance.now();
    const page = this.#render();
    const pause = () => {
      const pauseMs = RENDER_PAUSE_FACTOR * (performance.now() - startedAtMs);
      return setTimeout(Math.min(pauseMs, PAGE_PAUSE_MS_MAX), undefined, { ref: false });
    };
    this.#pause = page.then(pause, pause);
    return page;
  }
}
