import { beforeEach } from 'vitest';

/**
 * Call this in a suite of independent tests that share a cluster. After a failure, `restore` runs before the next test.
 * If `restore` fails too, `skip-after-failure.ts` skips the rest.
 */
export function restoreAfterFailure(restore, timeoutMs?) {
  let isDamaged = false;
  beforeEach(async ({ task, onTestFailed }) => {
    if (isDamaged) await restore();
    isDamaged = false;

    task.meta.isRestoredAfterFailure = true;
    onTestFailed(() => {
      isDamaged = true;
    });
  }, timeoutMs);
}
