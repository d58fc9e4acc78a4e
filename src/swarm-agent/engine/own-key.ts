/** Signs with the local engine's Swarm node key. */
import { readFile } from 'node:fs/promises';
import path from 'node:path';

import type { EngineProof } from '../protocol/engine-report.ts';
import { signWithEngineKey } from './node-proof.ts';

/** Creates a proof from the key and certificate in the engine's data root. Null if the key is unreadable or locked. */
export async function proveByFiles(dataRoot: string, text: string): Promise<EngineProof | null> {
  const read = (file: string): Promise<string> =>
    readFile(path.join(dataRoot, 'swarm', 'certificates', file), 'latin1').catch(() => '');
  const signature = signWithEngineKey(await read('swarm-node.key'), text);
  return signature === null ? null : { certificate: await read('swarm-node.crt'), signature };
}
