import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: { include: ['test/after-failure/*.fixture.ts'], setupFiles: ['test/skip-after-failure.ts'] },
});
