/**
 * The agent's first module. It disables V8's compilers before any code is hot. Node's own modules are loaded first,
 * because V8 accepts their cached code only with unchanged flags.
 */
import { setCompilersEnabled } from './release-memory.ts';

for (const name of ['node:tls', 'node:crypto', 'node:os']) process.getBuiltinModule(name);
setCompilersEnabled(false);
