/** Keeps old links to the site working. `moved.json` has the new place of each page or section that has moved. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';

import MOVED from './moved.json' with { type: 'json' };

const urlOf = (place: string, base: string): string => base + place.replace('.md', '.html');

/** A server never sees a link's fragment, so every page looks up its own address. */
export function redirectScript(base: string): string {
  const targets = Object.entries(MOVED).map(([from, to]) => [base + from.replace('.md', ''), urlOf(to, base)]);
  return `{
    const moved = new Map(${JSON.stringify(targets)});
    const page = location.pathname.replace(/\\.html$/, '');
    const target = moved.get(page + location.hash) ?? moved.get(page);
    if (target) location.replace(target);
  }`;
}

/** Writes a page in place of each one that is gone. */
export function writeRedirectPages(folder: string, base: string): void {
  for (const [from, to] of Object.entries(MOVED)) {
    if (from.includes('#')) continue;

    const link = `<a href="${urlOf(to, base)}">This page has moved.</a>`;
    const page = `<!doctype html><title>Moved</title><script>${redirectScript(base)}</script>${link}\n`;
    writeFileSync(path.join(folder, urlOf(from, '')), page);
  }
}
