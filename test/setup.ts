/** Runs before every test file. Most files share a process with the files before them. */
import { enableCompileCache, flushCompileCache } from 'node:module';
import path from 'node:path';
import { beforeAll, vi } from 'vitest';

enableCompileCache(path.join(import.meta.dirname, '../node_modules/.cache/belt-tests'));
// Test helpers start afresh. belt's own modules are imported by Node.js, so they stay loaded.
vi.resetModules();

// This cleanup is no `afterAll` hook, because skip-after-failure.ts takes such a hook as a sign of shared state.
beforeAll(() => () => {
  vi.useRealTimers();
  // Vitest kills its workers, so the cache is not written at exit.
  flushCompileCache();
});
