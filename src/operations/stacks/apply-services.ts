/** Creates and updates the services of a release. */
import { forEach } from '../../concurrency/fan-out.ts';
import { BeltError, failureIn, isBeltError } from '../../errors.ts';
import { withCompletions } from '../../planning/docker/jobs.ts';
import { isJob } from '../../planning/docker/objects.ts';
import { extensionOf } from '../../planning/stacks/compose.ts';
import { serviceClaims } from '../../planning/servers/claims.ts';
import { type LiveService, type LiveSpec, shortName } from '../../planning/stacks/live.ts';
import { heldBack, isHeldBack } from '../../planning/stacks/rollout.ts';
import { asSingleRun, succeeding, withConstraints } from '../../planning/stacks/specification.ts';
import { hasUnsafeOrder, withSafeOrder } from '../../planning/stacks/update-order.ts';
import { isPin } from '../../planning/volumes/pin-label.ts';
import type { Swarm } from '../../swarm/client/swarm.ts';
import { createService, updateService } from '../../swarm/services/service-update.ts';
import { withObjectIds } from '../../swarm/stacks/objects.ts';
import type { Workspace } from '../../workspace/workspace.ts';
import { loadRollouts } from '../declaration/kind-hooks.ts';
import type { KindRelease } from '../declaration/release-kind.ts';
import type { Deadline } from '../../workspace/deadline.ts';
import { withRoomForMesh } from './network-mtu.ts';
import type { PlannedRelease } from './plan-release.ts';
import { LiveNetwork } from '../../planning/stacks/immutable.ts';
import { readList } from '../../swarm/stacks/read-stack.ts';

const CONCURRENCY = 16;

const portsOf = (spec: LiveSpec): string =>
  serviceClaims([spec])
    .flatMap(({ kind, name }) => (kind === 'port' ? name : []))
    .toSorted()
    .join();

/** Docker 29 can fail to inspect a healthy overlay while another one is unusable, but it still lists both. */
async function requireNetwork(swarm: Swarm, target: string): Promise<void> {
  try {
    await swarm.engine({ method: 'GET', path: `/networks/${encodeURIComponent(target)}` });
  } catch (error) {
    const listed = isBeltError(error, 'engine') ? await readList(swarm, '/networks', LiveNetwork) : [];
    if (!listed.some(({ Id, Name }) => Id === target || Name === target)) throw error;
  }
}

async function createNetwork(swarm: Swarm, network: PlannedRelease['rendered']['networks'][number]): Promise<void> {
  const body = await withRoomForMesh(swarm, { ...network, CheckDuplicate: true });
  await swarm.engine({ method: 'POST', path: '/networks/create', body });
}

export class ServiceWriter {
  readonly #ws: Workspace;
  readonly #swarm: Swarm;
  readonly #planned: PlannedRelease;
  #specs: ReadonlyMap<string, LiveSpec> | null = null;

  constructor(ws: Workspace, swarm: Swarm, planned: PlannedRelease) {
    [this.#ws, this.#swarm, this.#planned] = [ws, swarm, planned];
  }

  /** Does not wait for the tasks, except behind a load balancer. Throws `failed` with Docker's message. */
  async write(names: readonly string[], deadline: Deadline): Promise<void> {
    this.#specs ??= await this.#prepare();
    // The update of a node releases all of its held tasks. A port must be free before another service takes it, and
    // Docker only rejects a conflict between two services if they arrive in turn.
    const isOrdered = names.some((name) => this.#isHeld(name) || this.#changesPorts(name));
    await forEach(names, isOrdered ? 1 : CONCURRENCY, (name) => this.#write(name, deadline));
  }

  #live(name: string): LiveService | undefined {
    return this.#planned.before.services.find(({ Spec }) => shortName(Spec) === name);
  }

  get #afterNode(): KindRelease['afterNode'] {
    return this.#planned.kinds.find(({ afterNode }) => afterNode !== undefined)?.afterNode;
  }

  #isHeld(name: string): boolean {
    if (this.#afterNode !== undefined) return true;

    const live = this.#live(name);
    const staysHeld = live !== undefined && this.#specs?.has(name) !== true && isHeldBack(live.Spec);
    return this.#planned.rollouts.get(name)?.isHeld ?? staysHeld;
  }

  #changesPorts(name: string): boolean {
    const live = this.#live(name);
    const wanted = this.#specs?.get(name);
    return wanted !== undefined && portsOf(wanted) !== (live === undefined ? '' : portsOf(live.Spec));
  }

  async #write(name: string, deadline: Deadline): Promise<void> {
    const [ws, swarm, { data, rendered }] = [this.#ws, this.#swarm, this.#planned];
    const live = this.#live(name);
    const [wanted, login] = [this.#specs?.get(name), rendered.services.get(name)?.login];
    const isHeld = this.#isHeld(name);
    try {
      if (wanted !== undefined) {
        const spec = isHeld ? heldBack(wanted) : wanted;
        const exists =
          live !== undefined &&
          (await updateService(swarm, live.ID, (now) => succeeding(spec, now, ws.ports.now()), login));
        if (!exists) await createService(swarm, succeeding(wanted, null, ws.ports.now()), login);
      } else if (live !== undefined && data.repinned.includes(name)) {
        const pins = data.file.services[name]?.deploy.placement?.constraints?.filter(isPin) ?? [];
        await updateService(swarm, live.ID, (spec) => withConstraints(spec, pins));
      } else if (live !== undefined && hasUnsafeOrder(live.Spec)) await this.#correctOrder(live);
    } catch (error) {
      if (!isBeltError(error, 'engine')) throw error;
      // Docker quotes a variable that is not a valid template, with its value.
      const cause = failureIn(error).message.replace(
        /expanding env "([^=]*)=.*/s,
        'the variable $1 has an invalid template',
      );
      throw new BeltError('failed', `Docker rejected service ${name}: ${cause}`);
    }
    if (live !== undefined && isHeld)
      await (await loadRollouts(ws)).run(ws, swarm, live.ID, { deadline, by: 'verdictBy', afterNode: this.#afterNode });
  }

  /** A deploy token may lack the permissions for a service that its release does not change. */
  async #correctOrder({ ID, Spec }: LiveService): Promise<void> {
    try {
      await updateService(this.#swarm, ID, withSafeOrder);
    } catch (error) {
      if (!isBeltError(error, 'forbidden')) throw error;
      const message = `Service ${Spec.Name} keeps start-first until an operator deploys it: ${error.message}`;
      this.#ws.tell('stack_warning', message);
    }
  }

  /** Creates the networks and looks up all configs and secrets, so that no later wave fails for lack of one. */
  async #prepare(): Promise<Map<string, LiveSpec>> {
    const [swarm, { request, rendered, networks, kinds }] = [this.#swarm, this.#planned];
    const specs = [...rendered.services].map(([name, { spec: final }]) => {
      const spec = kinds.reduce((one, { interim }) => interim?.(one) ?? one, final);
      const { role, spec: stored } = extensionOf(request.file.services[name]);
      if (role === undefined || stored !== undefined || !isJob(spec)) return spec;
      // The database has moved on, so a rollback does not run the earlier migration.
      return request.isRollback ? withCompletions(asSingleRun(spec), 0) : asSingleRun(spec);
    });
    const bound = await withObjectIds(swarm, specs);
    const targets = new Set(
      specs.flatMap(({ TaskTemplate }) => (TaskTemplate.Networks ?? []).map(({ Target = '' }) => Target)),
    );
    const external = [...targets].filter(
      (one) => one !== 'host' && !rendered.networks.some(({ Name }) => Name === one),
    );
    await forEach(external, CONCURRENCY, (target) => requireNetwork(swarm, target));
    for (const network of rendered.networks)
      if (!networks.some(({ Name }) => Name === network.Name)) await createNetwork(swarm, network);
    return new Map(bound.map((spec) => [shortName(spec), spec]));
  }
}
