import type { MeshLink, MeshPeer, MeshSetup } from '../../../src/swarm-agent/mesh/link.ts';

export const keyOf = (text: string): string => Buffer.alloc(32, text).toString('base64');

/** An in-memory mesh link that only records its configuration. */
export class MemoryLink implements MeshLink {
  setup: (Omit<MeshSetup, 'peers'> & { readonly peers: readonly MeshPeer[] }) | null = null;
  secret = 0;
  readonly name: string;
  constructor(name: string) {
    this.name = name;
  }
  key = (): Promise<string> => Promise.resolve(keyOf(`${this.name}${this.secret}`));
  dropKey = (): Promise<void> => Promise.resolve(void (this.secret += 1));
  mtu = (): number | null => (this.setup === null ? null : 1420);
  address = (): string | null => this.setup?.address ?? null;
  set = (setup: MeshSetup): Promise<void> => Promise.resolve(void (this.setup = { ...setup, peers: [...setup.peers] }));
  repair = (_peers: boolean): Promise<boolean> => Promise.resolve(false);
  clear = (): Promise<void> => {
    this.secret += 1;
    return Promise.resolve(void (this.setup = null));
  };
  get peers(): string[] {
    return (this.setup?.peers ?? []).map(({ address }) => address).sort();
  }
}
