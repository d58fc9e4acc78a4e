import type { Settings } from '../../config/settings.ts';
import type { ClusterFiles } from '../../state/cluster.ts';
import type { ClusterState } from '../../state/state.ts';
import type { ConsentContext } from '../consent.ts';
import type { EventCode } from '../listener.ts';
import type { RemotePorts } from '../remote-ports.ts';
import type { UserSshContext } from './proxy-jumps.ts';

/** The part of a workspace that routes require. The workspace itself imports them for its drivers. */
export interface RouteContext extends ConsentContext {
  readonly ports: UserSshContext['ports'] & Pick<RemotePorts, 'ssh' | 'managerHost'>;
  readonly choice: { readonly grant?: unknown };
  readonly signal: AbortSignal;
  tell(code: EventCode, message: string): void;
  cluster(): { readonly files: ClusterFiles; readonly state: Readonly<ClusterState> };
  driverOptions(name: string, settings: Settings): Promise<Record<string, unknown>>;
}
