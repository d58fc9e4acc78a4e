/**
 * Looks up names, through a resolver or at their zone's own servers. A resolver remembers a missing name for up to
 * hours, so a name that may not exist yet must only be sent to those servers.
 */
import { Resolver } from 'node:dns/promises';
import { isIP } from 'node:net';
import { gather } from '../../concurrency/fan-out.ts';
import type { StoredProxy } from './records.ts';

const SERVERS_MAX = 4;
const ALIASES_MAX = 5;
/** A zone's owner must not be able to aim belt at this computer's own services or at a cloud's metadata. */
const NOT_DIALED = /^(0\.|127\.|169\.254\.|::|fe[89ab]|fd00:ec2:)/i;

/** Where the addresses from DNS records are dialed. */
export interface Network {
  readonly ports: { readonly dns: number; readonly http: number; readonly https: number };
  readonly mayDial: (address: string) => boolean;
}

export const INTERNET: Network = {
  ports: { dns: 53, http: 80, https: 443 },
  mayDial: (address) => !NOT_DIALED.test(address),
};

interface NameServer {
  readonly name: string;
  readonly address: string;
}

export type ZoneAnswer =
  | { readonly kind: 'found'; readonly addresses: readonly string[] }
  | { readonly kind: 'missing' | 'unanswered'; readonly server: string }
  /** The resolver names no server that belt could ask. */
  | { readonly kind: 'no-servers' };

/** `absent`: the name does not exist. `refused`: the server does not serve such a query. `failed`: no usable reply. */
type Reply = string[] | 'absent' | 'refused' | 'failed';

async function replyTo(query: Promise<string[]>): Promise<Reply> {
  try {
    return (await query).sort();
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENODATA') return [];
    if (code === 'ENOTFOUND') return 'absent';
    return code === 'EREFUSED' || code === 'ENOTIMP' ? 'refused' : 'failed';
  }
}

const recordsIn = (reply: Reply): string[] => (Array.isArray(reply) ? reply : []);

/** `a.b.example.com` can be in the zones `example.com`, `b.example.com` and `a.b.example.com`. */
function possibleZones(name: string): string[] {
  const labels = name.split('.');
  return labels.slice(1).map((_, at) => labels.slice(-2 - at).join('.'));
}

interface ServerReply {
  readonly server: string;
  readonly isAbsent: boolean;
  readonly addresses: readonly string[];
  readonly alias: string | undefined;
}

/** An instance remembers each zone's servers, and those that did not answer, so use it for one round of lookups. */
export class NameResolver {
  readonly #resolver = new Resolver({ timeout: 1_500, tries: 2 });
  readonly #network: Network;
  readonly #zones = new Map<string, Promise<NameServer[] | 'none' | 'unusable' | 'failed'>>();
  readonly #unanswered = new Set<string>();

  constructor({ settings }: StoredProxy, network = INTERNET) {
    if (settings?.resolvers?.length) this.#resolver.setServers(settings.resolvers);
    this.#network = network;
  }

  /** Asks the resolver. Empty if the name has no such record. Null if the lookup fails. */
  async addresses(name: string, type: 'A' | 'AAAA' = 'A'): Promise<string[] | null> {
    if (isIP(name) !== 0) return [name];
    const reply = await replyTo(type === 'A' ? this.#resolver.resolve4(name) : this.#resolver.resolve6(name));
    return reply === 'refused' || reply === 'failed' ? null : recordsIn(reply);
  }

  /**
   * Follows the delegations from the registered domain down. The resolver is only asked about a name below that domain
   * once the parent zone has confirmed that the name exists. A name is missing until every server that answers has it.
   */
  async askZone(name: string, aliases = 0): Promise<ZoneAnswer> {
    let answer: ZoneAnswer = { kind: 'no-servers' };
    for (const zone of possibleZones(name)) {
      const servers = await this.#serversOf(zone);
      if (servers === 'none') continue;
      if (servers === 'unusable') return { kind: 'no-servers' };
      if (servers === 'failed') return { kind: 'unanswered', server: 'the resolver' };

      const replies = await gather(servers, SERVERS_MAX, (server) => this.#ask(server, name));
      if (replies.length === 0) return { kind: 'unanswered', server: servers.map((one) => one.name).join(', ') };

      const lacking = replies.find(({ addresses, alias }) => addresses.length === 0 && alias === undefined);
      if (lacking === undefined) return this.#follow(replies, aliases);

      // An empty reply can also be a delegation to the next zone.
      answer = { kind: 'missing', server: lacking.server };
      if (replies.some(({ isAbsent }) => isAbsent)) break;
    }
    return answer;
  }

  async #follow(replies: readonly ServerReply[], aliases: number): Promise<ZoneAnswer> {
    const addresses = [...new Set(replies.flatMap((reply) => reply.addresses))];
    if (addresses.length > 0) return { kind: 'found', addresses };

    const [{ alias = '', server = '' } = {}] = replies;
    return aliases < ALIASES_MAX ? this.askZone(alias, aliases + 1) : { kind: 'missing', server };
  }

  #serversOf(zone: string): Promise<NameServer[] | 'none' | 'unusable' | 'failed'> {
    const find = async (): Promise<NameServer[] | 'none' | 'unusable' | 'failed'> => {
      const reply = await replyTo(this.#resolver.resolveNs(zone));
      if (reply === 'failed') return reply;
      if (recordsIn(reply).length === 0) return 'none';

      const locate = async (name: string): Promise<NameServer[]> => {
        const address = (await this.addresses(name))?.find(this.#network.mayDial);
        return address === undefined ? [] : [{ name: name.replaceAll(/[^\w.-]/g, '?'), address }];
      };
      const servers = await gather(recordsIn(reply).slice(0, SERVERS_MAX), SERVERS_MAX, locate);
      return servers.length === 0 ? 'unusable' : servers;
    };

    const servers = this.#zones.get(zone) ?? find();
    this.#zones.set(zone, servers);
    return servers;
  }

  /** Empty if the server does not answer. */
  async #ask({ name: server, address }: NameServer, name: string): Promise<ServerReply[]> {
    if (this.#unanswered.has(address)) return [];

    const direct = new Resolver({ timeout: 1_000, tries: 2 });
    direct.setServers([`${address}:${this.#network.ports.dns}`]);
    const [four, six, aliases] = await Promise.all([
      replyTo(direct.resolve4(name)),
      replyTo(direct.resolve6(name)),
      replyTo(direct.resolveCname(name)),
    ]);

    const [alias] = recordsIn(aliases);
    if (alias === undefined && (four === 'failed' || four === 'refused')) {
      if (four === 'failed') this.#unanswered.add(address);
      return [];
    }
    return [{ server, isAbsent: four === 'absent', addresses: [...recordsIn(four), ...recordsIn(six)], alias }];
  }
}
