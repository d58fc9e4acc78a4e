/** `belt stack token`. */
import * as v from 'valibot';

import { durationMs } from '../input/duration.ts';
import * as tokens from '../operations/tokens/manage-tokens.ts';
import { libraryFunction } from './call.ts';
import { requiredRequest, TEXT } from './request.ts';
import type { Workplace } from './workplace.ts';

export interface IssueTokenRequest {
  readonly name: string;
  /** The stacks that the token may deploy. */
  readonly stacks: readonly string[];
  /** Further permissions, such as `port=443`. */
  readonly allow?: readonly string[];
  /** The token's lifetime. Default: `365d`. */
  readonly expires?: string;
}

export interface DeployToken {
  readonly name: string;
  readonly serial: string;
  /** ISO 8601. */
  readonly expires: string;
  /** Null if a restore did not bring back the record of the token's permissions. */
  readonly stacks: readonly string[] | null;
  readonly allow: readonly string[] | null;
}

const ISSUE = {
  name: TEXT,
  stacks: v.pipe(v.array(TEXT), v.nonEmpty('must not be empty')),
  allow: v.optional(v.array(TEXT), []),
  expires: v.optional(TEXT, '365d'),
};

/** Issues a deploy token. `token` is the value for `BELT_TOKEN`, and is stored nowhere. */
export const issueToken: (
  place: Workplace,
  request: IssueTokenRequest,
) => Promise<DeployToken & { readonly token: string }> = libraryFunction(
  'stack token',
  [requiredRequest(ISSUE)],
  (ws, request) => {
    const { expires, ...grant } = request;
    return tokens.issueToken(ws, { ...grant, lifetimeMs: durationMs(expires) });
  },
);

/** Lists the tokens that are neither expired nor revoked. */
export const listTokens: (place: Workplace) => Promise<readonly DeployToken[]> = libraryFunction(
  'stack token',
  [],
  tokens.listTokens,
);

/** Revokes all tokens with a name, or the one with a serial number. `revoked` has their serial numbers. */
export const revokeToken: (
  place: Workplace,
  request: { readonly name: string },
) => Promise<{ readonly revoked: readonly string[] }> = libraryFunction(
  'stack token',
  [requiredRequest({ name: TEXT })],
  async (ws, { name }) => ({ revoked: await tokens.revokeToken(ws, name) }),
);
