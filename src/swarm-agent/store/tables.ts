/** The tables of the state, with an undo log so that a command changes all it means to or nothing. */
import type { NodeRole } from '../../schemas/shapes.ts';
import type {
  AuthorityRecord,
  CertificateRecord,
  ClusterRecord,
  MeshAddressRecord,
  MeshRecord,
  NodeRecord,
  OperationRecord,
  RevocationRecord,
  SettingRecord,
  SwarmRecord,
  TokenRecord,
} from './records.ts';

/** The single records. */
interface Singles {
  cluster: ClusterRecord | null;
  authority: AuthorityRecord | null;
  swarm: SwarmRecord | null;
  mesh: MeshRecord | null;
  /** The revision of the newest revocation; 0 before the first. */
  revokedAt: number;
}

/**
 * All tables. Only `changes.ts` and the restoring of a snapshot write to them, through {@link put}, {@link drop} and
 * {@link set}.
 */
export class Tables {
  readonly nodes = new Map<string, NodeRecord>();
  /** Node ids by name; derived from `nodes`. */
  readonly nodeIds = new Map<string, string>();
  readonly tokens = new Map<NodeRole, TokenRecord>();
  readonly certificates = new Map<string, CertificateRecord>();
  /** Serials by the name that a certificate is for; derived from `certificates`. */
  readonly #serialsOf = new Map<string, readonly string[]>();
  /** By `who`. */
  readonly revocations = new Map<string, RevocationRecord>();
  readonly operations = new Map<string, OperationRecord>();
  readonly settings = new Map<string, SettingRecord>();
  /** By address. */
  readonly meshAddresses = new Map<string, MeshAddressRecord>();
  /** Addresses of the mesh by node id, by key, and those without a node; derived from `meshAddresses`. */
  readonly meshAddressOf = new Map<string, string>();
  readonly meshAddressWith = new Map<string, string>();
  readonly meshAddressesKept = new Map<string, MeshAddressRecord>();
  readonly #singles: Singles = { cluster: null, authority: null, swarm: null, mesh: null, revokedAt: 0 };
  readonly #undo: (() => void)[] = [];

  get cluster(): ClusterRecord | null {
    return this.#singles.cluster;
  }

  get authority(): AuthorityRecord | null {
    return this.#singles.authority;
  }

  get swarm(): SwarmRecord | null {
    return this.#singles.swarm;
  }

  get mesh(): MeshRecord | null {
    return this.#singles.mesh;
  }

  get revokedAt(): number {
    return this.#singles.revokedAt;
  }

  /** Replaces a single record. */
  set<K extends keyof Singles>(name: K, value: Singles[K]): void {
    const before = this.#singles[name];
    this.#undo.push(() => (this.#singles[name] = before));
    this.#singles[name] = value;
  }

  /** Adds or replaces a record of `table`, one of this object's maps. */
  put<K, V>(table: Map<K, V>, key: K, value: V): void {
    const before = table.get(key);
    this.#undo.push(before === undefined ? () => table.delete(key) : () => table.set(key, before));
    table.set(key, value);
  }

  /** Removes a record of `table`, if it is there. */
  drop<K, V>(table: Map<K, V>, key: K): void {
    const before = table.get(key);
    if (before === undefined) return;
    this.#undo.push(() => table.set(key, before));
    table.delete(key);
  }

  /** All certificates for a node (by its id), a machine or an operator (by their names). */
  certificatesOf(name: string): CertificateRecord[] {
    return (this.#serialsOf.get(name) ?? []).map((serial) => this.certificates.get(serial)!);
  }

  /** Adds or replaces a certificate. */
  putCertificate(record: CertificateRecord): void {
    const { serial, name } = record;
    const before = this.certificates.get(serial);
    if (before?.name !== name) {
      this.#unlist(before);
      if (name !== null) this.put(this.#serialsOf, name, [...(this.#serialsOf.get(name) ?? []), serial]);
    }
    this.put(this.certificates, serial, record);
  }

  dropCertificate(serial: string): void {
    this.#unlist(this.certificates.get(serial));
    this.drop(this.certificates, serial);
  }

  /** Adds or replaces an address of the mesh. */
  putMeshAddress(record: MeshAddressRecord): void {
    const { address, node, key } = record;
    const before = this.meshAddresses.get(address);
    if (before?.node != null && before.node !== node) this.drop(this.meshAddressOf, before.node);
    if (before?.key != null && before.key !== key) this.drop(this.meshAddressWith, before.key);
    if (node !== null) this.put(this.meshAddressOf, node, address);
    if (key !== null) this.put(this.meshAddressWith, key, address);
    if (node === null) this.put(this.meshAddressesKept, address, record);
    else this.drop(this.meshAddressesKept, address);
    this.put(this.meshAddresses, address, record);
  }

  #unlist(record: CertificateRecord | undefined): void {
    if (record?.name == null) return;
    const left = (this.#serialsOf.get(record.name) ?? []).filter((serial) => serial !== record.serial);
    if (left.length === 0) this.drop(this.#serialsOf, record.name);
    else this.put(this.#serialsOf, record.name, left);
  }

  /** Where the undo log stands, for {@link rollback}. */
  mark(): number {
    return this.#undo.length;
  }

  /** Takes back, newest first, what was changed since `mark`. */
  rollback(mark: number): void {
    while (this.#undo.length > mark) this.#undo.pop()!();
  }

  /** Forgets how to undo: what was changed stays. */
  release(): void {
    this.#undo.length = 0;
  }
}
