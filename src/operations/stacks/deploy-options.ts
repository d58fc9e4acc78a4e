import type { StackFile } from '../../planning/stacks/compose.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import type { ReleaseOptions } from './run-release.ts';
import type { DirectoryOptions } from './server-paths.ts';
import type { ShellChoice } from './shell-variables.ts';

export interface DeployOptions
  extends Pick<ReleaseOptions, 'healthyMs' | 'rollback' | 'allowConflicts' | 'allowOutage' | 'onPlan'> {
  /** The limit for the whole command, including a build and a rollback. Required waits extend the default. */
  readonly timeoutMs: number | undefined;
}

export interface ProjectOptions extends DirectoryOptions {
  /** False uses the existing images, and builds only the missing ones. */
  readonly build: boolean | undefined;
  /** Whether to read an override file that the request does not name. */
  readonly override?: boolean | undefined;
  /** Which value applies if a variable in the shell differs from the stored one. By default, belt asks. */
  readonly variables?: ShellChoice | undefined;
  /** The project is one of belt's own, and not a checkout of the operator. */
  readonly isBuiltIn?: boolean;
  readonly pull?: boolean;
  /** Replace live values that came from a container, from `docker stack deploy`, or from a newer copy of a secret. */
  readonly acceptChanges?: boolean;
  /** Whether to store the env files of the Compose project that the stack replaces. By default, belt asks. */
  readonly importEnv?: boolean | undefined;
  /** Backs up the stack's data when the images are ready. Backups span features, so the caller supplies this. */
  readonly backUp?: ((ws: Workspace, stack: string, file: StackFile) => Promise<void>) | undefined;
  readonly rerunMigrations?: boolean | undefined;
  /** Read only the secrets that are not deployed yet. */
  readonly keepSecrets?: boolean | undefined;
}
