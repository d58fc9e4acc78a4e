/**
 * A preload for Vitest's workers. Commands call `keepHeapSmall()`, which trades time for memory until the process ends.
 * A worker would then spend a quarter of its time collecting garbage. The belt processes that tests start are unaffected.
 */
const { syncBuiltinESMExports } = require('node:module');
const v8 = require('node:v8');

const SMALL_HEAP = /^--(semi-space-growth-factor|heap-growing-percent)=/;
const { setFlagsFromString } = v8;

v8.setFlagsFromString = (flag) => {
  if (!SMALL_HEAP.test(flag)) setFlagsFromString(flag);
};
syncBuiltinESMExports();
