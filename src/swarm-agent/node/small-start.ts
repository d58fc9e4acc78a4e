/**
 * The first that an agent runs: it stops V8's compilers before anything has run often enough to wake them. Node's own
 * modules are loaded before that, for V8 takes the code that Node.js carries for them only with its flags as they were.
 */
import { compile } from './spare-memory.ts';

for (const name of ['node:tls', 'node:crypto', 'node:os']) process.getBuiltinModule(name);
compile(false);
