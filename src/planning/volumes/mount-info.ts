/** The kernel's table of mounts. Pure. */

export interface Mount {
  /** The directory of the file system that is mounted. */
  readonly root: string;
  readonly mountpoint: string;
  readonly fstype: string;
  readonly device: string;
  /** MAJOR:MINOR, which identifies the file system. */
  readonly deviceNumber: string;
  readonly options: readonly string[];
  /** The options of this mount alone. `options` has those of the file system. */
  readonly mountOptions: readonly string[];
}

/** Parses a `mountinfo` file. */
export function parseMounts(text: string): Mount[] {
  const plain = (path = ''): string =>
    path.replace(/\\([0-7]{3})/g, (_escape, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
  const lines = text.split('\n').filter((line) => line !== '');

  return lines.map((line) => {
    const row = line.trim().split(' ');
    const [fstype = '', device = '', options = ''] = row.slice(row.indexOf('-', 6) + 1);
    return {
      root: plain(row[3]),
      mountpoint: plain(row[4]),
      fstype,
      device,
      deviceNumber: row[2] ?? '',
      options: options.split(','),
      mountOptions: (row[5] ?? '').split(','),
    };
  });
}
