/** A mesh link without a network interface. It records the configuration that WireGuard would receive. */
import type { MeshLink, MeshSetup } from '../../src/swarm-agent/mesh/link.ts';

export class RecordingLink implements MeshLink {
  readonly #name: string;
  /** The number of previous keys. */
  #dropped = 0;
  #setup: MeshSetup | null = null;

  constructor(name: string) {
    this.#name = name;
  }
  /** The number of configured peers. */
  get peers(): number {
    return this.#setup?.peers.size ?? 0;
  }
  key = (): Promise<string> => Promise.resolve(Buffer.alloc(32, `${this.#dropped} ${this.#name}`).toString('base64'));
  dropKey = (): Promise<void> => Promise.resolve(void (this.#dropped += 1));
  mtu = (): number | null => null;
  address = (): string | null => this.#setup?.address ?? null;
  set = (setup: MeshSetup): Promise<void> => Promise.resolve(void (this.#setup = setup));
  repair = (): Promise<boolean> => Promise.resolve(false);
  clear = (): Promise<void> => Promise.resolve(void (this.#setup = null));
}
