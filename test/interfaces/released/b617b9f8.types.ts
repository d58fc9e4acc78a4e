/** The library types that b617b9f8 added. Only compiled, never run. Results may gain fields and values. */
import type * as belt from '../../../src/library.ts';

interface Preference {
  readonly code: string;
  readonly message: string;
  readonly default: boolean;
}

interface Listener {
  choose?: (preference: Preference) => Promise<boolean | null>;
}

interface ReleaseRequest {
  readonly allowConflicts?: boolean;
}

interface DeployRequest extends ReleaseRequest {
  readonly override?: boolean;
}

type Assignable<From extends To, To> = From;

export type Checks = [
  Assignable<belt.Preference, Preference>,
  Assignable<'override_file' | 'rebuild_image', belt.Preference['code']>,
  Assignable<Listener, Pick<belt.Listener, keyof Listener>>,
  Assignable<DeployRequest, Pick<belt.DeployRequest, keyof DeployRequest>>,
  Assignable<ReleaseRequest, Pick<Parameters<typeof belt.rollbackStack>[1], keyof ReleaseRequest>>,
];
