/** Resolves a serial number, or an operator, machine or node name, to certificates. Pure. */
import { BeltError, cmd } from '../../errors.ts';
import type { CertificateRecord } from '../store/records.ts';
import type { ReplicatedState } from '../store/state.ts';

/** Lower-case hex of 126 bits, without leading zeros. */
const SERIAL = /^[0-9a-f]{24,32}$/;

/** Whether `which` is an unrecorded serial. A certificate that was signed without quorum must be revocable too. */
export function isUnknownSerial(state: ReplicatedState, which: string): boolean {
  return SERIAL.test(which) && !state.tables.certificates.has(which) && state.node(which) === undefined;
}

/** Finds certificates by serial, `operator:NAME`, or node or machine name or ID. Throws `unknown_machine` if none. */
export function findCertificates(state: ReplicatedState, which: string): CertificateRecord[] {
  const { certificates } = state.tables;
  const all = [...certificates.values()];
  const serial = certificates.get(which.toLowerCase());
  if (serial !== undefined) return [serial];
  const operator = /^operator:(.+)$/.exec(which)?.[1];
  if (operator !== undefined) return all.filter(({ role, name }) => role === 'operator' && name === operator);
  const node = state.node(which);
  // A node's machine certificate is recorded under the machine's name.
  const names = node === undefined ? [which] : [node.id, node.name];
  const found = all.filter(({ role, name }) => role !== 'operator' && names.includes(name ?? ''));
  if (found.length === 0)
    throw new BeltError('unknown_machine', `No certificate, operator or node matches ${which}`, {
      hint: cmd`belt certs ls`,
    });
  return found;
}
