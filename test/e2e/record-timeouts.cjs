/** A preload that appends the timeouts which a belt command has reached to `TIMEOUTS_FILE`, one on each line. */
const { subscribe } = require('node:diagnostics_channel');
const { appendFileSync, existsSync } = require('node:fs');

const file = process.env.TIMEOUTS_FILE;
// Child processes, such as simulated machines, outlive the file.
delete process.env.TIMEOUTS_FILE;

if (file !== undefined)
  subscribe('belt:timeouts', (lines) => {
    // A command in the background may end after the file has been removed.
    if (lines.length > 0 && existsSync(file)) appendFileSync(file, `${lines.join('\n')}\n`);
  });
