/**
 * The agent's first module. It disables V8's compilers before any code is hot. Node's own modules are loaded first,
 * because V8 accepts their cached code only with unchanged flags.
 *
 * A worker loads as little as possible. `node/small-start.ts` and `templates/belt-agent.service` turn off V8's
 * compilers and tune malloc. The manager code, the compilers and the public CA roots load at promotion. Worker code
 * formats times with `isoTime`, which avoids loading time zone data. `bench/scale/README.md` lists what each setting
 * saves.
 */
import { setCompilersEnabled } from './release-memory.ts';

for (const name of ['node:tls', 'node:crypto', 'node:os']) process.getBuiltinModule(name);
setCompilersEnabled(false);
