/** The calls about certificates and the CA: a part of the table in `calls.ts`. */
import * as v from 'valibot';

import { changedReply, emptyObject, type CallSpec } from './call-spec.ts';
import { CertificateRow, Pem, RevokedWord, RotationStatus, ShortText } from '../../schemas/shapes.ts';

export const CERTIFICATE_CALLS = {
  'certs.list': {
    plane: 'cluster',
    roles: ['operator', 'reader', 'deployer'],
    write: false,
    params: v.object({ revoked: v.optional(v.boolean(), false) }),
    result: v.object({ certificates: v.array(CertificateRow), signed: v.nullable(RevokedWord) }),
    does: 'list all certificates, or only revoked ones',
  },
  /** Records an operator or machine certificate that the CLI signed, so that it can be listed and revoked by name. */
  'certs.record': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ certificate: Pem }),
    result: changedReply,
    does: 'record a certificate that was signed elsewhere',
  },
  /** By serial number, by operator name (`operator:NAME`) or by node. */
  'certs.revoke': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ which: ShortText }),
    result: v.object({ serials: v.array(ShortText) }),
    does: 'revoke certificates',
  },
  /** Starts or resumes the rotation to a CA that the CLI created. Only managers receive the key. */
  'ca.rotate': {
    plane: 'cluster',
    roles: ['operator'],
    write: true,
    params: v.object({ certificate: Pem, key: Pem }),
    result: RotationStatus,
    does: 'rotate the CA',
  },
  'ca.status': {
    plane: 'cluster',
    roles: ['operator', 'reader'],
    write: false,
    params: emptyObject,
    result: RotationStatus,
    does: 'get the progress of the CA rotation',
  },
} as const satisfies Record<string, CallSpec>;
