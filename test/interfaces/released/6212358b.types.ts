/** The library types that 6212358b added. Only compiled, never run. Results may gain fields and values. */
import type * as belt from '../../../src/library.ts';

interface Workplace {
  readonly acceptUnpaused?: boolean | undefined;
}

interface AdoptResult {
  readonly lockOut?: readonly { readonly text: string; readonly commands: readonly string[] }[];
}

interface RebuildRequest {
  readonly relocate?: readonly string[];
}

interface RestoreBackupRequest extends RebuildRequest {
  readonly allowFrom?: string;
}

interface DeployRequest {
  readonly allowOutage?: boolean;
  readonly importEnv?: boolean;
  readonly dataDirs?: readonly string[];
  readonly configDirs?: readonly string[];
}

interface RollbackRequest {
  readonly allowOutage?: boolean;
  readonly variables?: 'current' | 'release';
}

type Assignable<From extends To, To> = From;

export type Checks = [
  Assignable<Workplace, Pick<belt.Workplace, keyof Workplace>>,
  Assignable<Pick<belt.AdoptResult, keyof AdoptResult>, AdoptResult>,
  Assignable<RebuildRequest, Pick<belt.RebuildRequest, keyof RebuildRequest>>,
  Assignable<RestoreBackupRequest, Pick<belt.RestoreBackupRequest, keyof RestoreBackupRequest>>,
  Assignable<DeployRequest, Pick<belt.DeployRequest, keyof DeployRequest>>,
  Assignable<RollbackRequest, Pick<belt.RollbackRequest, keyof RollbackRequest>>,
  Assignable<'data_directory' | 'server_variables' | 'current_variables', belt.Preference['code']>,
];
