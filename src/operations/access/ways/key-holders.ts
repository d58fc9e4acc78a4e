import { sharedStore } from '../../../workspace/write-keys.ts';
import { ownCertificate } from '../../../workspace/cluster-credentials.ts';
import { holdersIn } from '../../certs/key-holders.ts';
import type { Look } from '../../declaration/way-in.ts';
import { readCertificates } from './certificates.ts';

/**
 * The operators who have received the shared keys. A revocation does not take those back, and an operator who got the
 * certificate from nobody else has signed it with the CA key.
 */
export async function readKeyHolders({ ws, read }: Look): Promise<string[]> {
  const { files, state } = ws.cluster();
  const own = ownCertificate(files);
  const members = Object.entries(sharedStore(ws)?.members ?? {}).filter(([, { role }]) => role === 'operator');
  const certified = (await read(readCertificates)).flatMap(({ role, name, caDropped }) =>
    role === 'operator' && !caDropped && name !== null && !/^(reader|token|controller)\./.test(name) ? name : [],
  );

  const names = new Set([
    ...members.map(([name]) => name),
    ...certified,
    ...(own.role === 'operator' ? [own.name] : []),
  ]);
  const operators = [...names].filter((name) => holdersIn(ws)[name] !== false).toSorted();
  return state.hasController === true ? [...operators, 'controller'] : operators;
}
