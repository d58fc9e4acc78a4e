/** `npm run build:site` builds the manual into `site/`. Set BELT_SITE_BASE to serve it from a subdirectory. */
import { cpSync } from 'node:fs';
import path from 'node:path';
import { defineConfig } from 'vitepress';

import { SECTIONS } from '../sections.ts';

// Links to these files are downloads, not pages.
process.env['VITE_EXTRA_EXTENSIONS'] = 'sh';

const base = process.env['BELT_SITE_BASE'] ?? '/';

export default defineConfig({
  title: 'belt',
  description: 'Create and operate Docker Swarm clusters',
  base,
  srcDir: '../..',
  srcExclude: ['!(docs)/**/*.md'],
  outDir: '../../site',
  cacheDir: '../../node_modules/.cache/vitepress',
  rewrites: { 'README.md': 'index.md' },
  // The pages are plain Markdown, in which <name> and {key} are text.
  markdown: { html: false, attrs: { disable: true } },
  head: [
    ['link', { rel: 'icon', href: 'data:,' }],
    ['style', {}, '.vp-doc td:first-child code { white-space: nowrap }'],
  ],
  buildEnd({ srcDir, outDir }) {
    cpSync(path.join(srcDir, 'examples/recovery'), path.join(outDir, 'examples/recovery'), { recursive: true });
  },
  themeConfig: {
    search: { provider: 'local' },
    outline: [2, 3],
    sidebar: Object.entries(SECTIONS).map(([text, pages]) => ({
      text,
      items: Object.entries(pages).map(([title, file]) => ({
        text: title,
        link: file === 'README.md' ? '/' : `/${file.replace(/\.md$/, '')}`,
      })),
    })),
  },
});
