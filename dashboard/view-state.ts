/** The sort orders, pages and scroll position of a view. They belong to its history entry, so Back and reload keep them. */
import { useEffect, useReducer } from 'preact/hooks';

/** How long a restored view waits for its content to arrive. */
const RESTORE_MS = 3_000;

const stored = (): Record<string, unknown> => history.state ?? {};
const store = (key: string, value: unknown): void => history.replaceState({ ...stored(), [key]: value }, '');

/** Like `useState`, for a value that is unique within the view. */
export function useViewState<T>(key: string, initial: T): [T, (value: T) => void] {
  const [, rerender] = useReducer((count: number) => count + 1, 0);
  const set = (value: T): void => {
    store(key, value);
    rerender(undefined);
  };
  return [(stored()[key] as T | undefined) ?? initial, set];
}

/** Identifies the current history entry. */
export function entryId(): string {
  if (stored()['id'] === undefined) store('id', Math.random().toString(36).slice(2));
  return stored()['id'] as string;
}

/** Starts a new view at its top, and returns to the former position of an earlier one. */
export function useScrollPosition(entry: string, isShown: boolean): void {
  useEffect(() => {
    if (!isShown) return;

    // Browsers limit how often the history may be written.
    const key = `scroll ${entry}`;
    const target = Number(sessionStorage.getItem(key));
    const deadline = Date.now() + RESTORE_MS;
    const listeners = new AbortController();
    let isRestoring = true;

    const restore = (): void => {
      if (!isRestoring || listeners.signal.aborted) return;
      scrollTo(0, target);
      isRestoring = Math.abs(scrollY - target) >= 1 && Date.now() < deadline;
      requestAnimationFrame(restore);
    };
    const save = (): void => {
      if (!isRestoring && entryId() === entry) sessionStorage.setItem(key, String(scrollY));
    };
    const stopRestoring = (): void => {
      isRestoring = false;
    };

    const options = { signal: listeners.signal, passive: true };
    for (const input of ['wheel', 'keydown', 'pointerdown']) addEventListener(input, stopRestoring, options);
    addEventListener('scroll', save, options);
    restore();
    return () => listeners.abort();
  }, [entry, isShown]);
}
