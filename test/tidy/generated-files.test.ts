/** Generated files are up to date, and the manual is complete and has no dead links. */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { posix } from 'node:path';
import { expect, test } from 'vitest';

import { generatedFiles } from '../../scripts/reference.ts';
import { SECTIONS } from '../../scripts/site/sections.ts';

const generated = await generatedFiles();
const read = (file: string): string => readFileSync(file, 'utf8');
const anchors = (file: string): string[] =>
  [...read(file).matchAll(/^#+ (.+)$/gm)].map(([, title = '']) =>
    title
      .toLowerCase()
      .replaceAll(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );

test.each(Object.entries(generated))('%s is up to date (npm run build:reference)', (file, text) => {
  expect(existsSync(file) ? read(file) : '').toBe(text);
});

test('every error code has advice, and every configuration key has a description', () => {
  expect(generated['docs/reference/errors.md']).not.toContain('TODO');
  expect(generated['docs/reference/configuration.md']?.match(/^- `\S+`( \(\w+\))?: ( |$)/gm)).toBeNull();
});

test("the site's sidebar lists every page", () => {
  const listed = Object.values(SECTIONS).flatMap((pages) => Object.values(pages));
  expect(listed.sort()).toEqual(globSync('{*.md,docs/**/*.md}').sort());
});

test('every link points to an existing file and heading', () => {
  const dead = globSync('{*.md,docs/**/*.md,bench/*/*.md,{src,test,drivers}/**/README.md}').flatMap((page) =>
    [...read(page).matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)]+))?\)/g)].flatMap(([link, target, anchor]) => {
      const file = target ? posix.join(posix.dirname(page), target) : page;
      return existsSync(file) && (anchor === undefined || anchors(file).includes(anchor)) ? [] : `${page}: ${link}`;
    }),
  );
  expect(dead).toEqual([]);
});
