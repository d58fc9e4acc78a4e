/** Formats numbers and times. Unknown values are a dash. */
import { formatBytes } from '../src/range/bytes.ts';

export const NONE = '–';

export const number = (value: number): string => NUMBER.format(value);
const NUMBER = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });

export const counted = (count: number, noun: string): string => `${number(count)} ${noun}${count === 1 ? '' : 's'}`;

export const bytes = (value: number | null): string => (value === null ? NONE : formatBytes(value));

export const rate = (value: number | null): string => (value === null ? NONE : `${bytes(value)}/s`);

export const percent = (value: number | null): string =>
  value === null ? NONE : `${value < 10 ? Number(value.toFixed(1)) : number(value)}%`;

/** Clouds report prices without a currency. */
export const price = (value: number): string => (value >= 1000 ? number(value) : value.toFixed(value < 1 ? 3 : 2));

export function duration(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 90) return `${seconds}s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)}m`;
  return seconds < 172_800 ? `${Math.round(seconds / 3600)}h` : `${Math.round(seconds / 86_400)}d`;
}

const two = (value: number): string => String(value).padStart(2, '0');

/** In the browser's time zone. */
export function clock(at: number): string {
  const date = new Date(at);
  return Number.isNaN(at) ? '' : [date.getHours(), date.getMinutes(), date.getSeconds()].map(two).join(':');
}

export function dateTime(at: number): string {
  const date = new Date(at);
  return `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())} ${clock(at)}`;
}

export const dayOf = (at: number): string => new Date(at).toDateString();

/** The time, with the date unless it is `today`, which comes from {@link dayOf}. */
export function timestamp(at: number, today: string): string {
  return Number.isNaN(at) || dayOf(at) === today ? clock(at) : dateTime(at);
}

/** An image reference without its digest, or the address of belt's image store. */
export const shortImage = (image: string): string => image.replace(/@sha256:.*$|^127\.0\.0\.1:\d+\//g, '');

/**
 * Returns a test for whether a row matches every word of `query`, in any case. A word may be a part of one of `texts`, or
 * the whole of one of `values`. A quoted word, or one like `key=value`, must always match as a whole.
 */
export function matcher(query: string): (texts: readonly (string | null)[], values?: readonly string[]) => boolean {
  const words = [...query.toLowerCase().matchAll(/"(.+?)"(?=\s|$)|\S+/g)].map(([typed, quoted]) => ({
    word: quoted ?? typed,
    isWhole: quoted !== undefined || /.=./.test(typed),
  }));

  return (texts, values = []) =>
    words.every(({ word, isWhole }) => {
      const equals = (text: string | null): boolean => text?.toLowerCase() === word;
      const contains = (text: string | null): boolean => text?.toLowerCase().includes(word) === true;
      return texts.some(isWhole ? equals : contains) || values.some(equals);
    });
}
