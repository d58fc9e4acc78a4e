/** Issues a site's certificate from a private root and an intermediate, with OpenSSL. */
import { execSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

const P256 = 'ec -pkeyopt ec_paramgen_curve:P-256';
const CA_CONFIG = `[ca]
default_ca = own
[own]
database = index
new_certs_dir = .
rand_serial = yes
default_md = sha256
copy_extensions = copy
policy = any
[any]
commonName = supplied
`;

const dateIn = (days) =>
  `${new Date(Date.now() + days * 86_400_000).toISOString().replaceAll(/\D/g, '').slice(0, 14)}Z`;

export function issue({
  name = 'shop.example.test',
  fromDays = -1,
  toDays = 90,
  issuerToDays = 90,
  digest = 'sha256',
  key = P256,
  extensions = [`subjectAltName=DNS:${name}`],
} = {}) {
  const folder = mkdtempSync(path.join(tmpdir(), 'belt-site-'));
  const read = (file) => readFileSync(path.join(folder, file), 'utf8');
  writeFileSync(path.join(folder, 'ca.cnf'), CA_CONFIG);
  try {
    execSync(
      `touch index
openssl req -x509 -newkey ${P256} -nodes -subj /CN=root -keyout root.key -out root.crt
openssl req -newkey ${P256} -nodes -subj /CN=issuer -addext basicConstraints=CA:true -keyout issuer.key -out issuer.csr
openssl ca -batch -notext -config ca.cnf -cert root.crt -keyfile root.key -in issuer.csr -out issuer.crt \\
  -startdate ${dateIn(-30)} -enddate ${dateIn(issuerToDays)}
openssl req -newkey ${key} -nodes -subj /CN=${name} ${extensions.map((one) => `-addext ${one}`).join(' ')} -keyout site.key -out site.csr
openssl ca -batch -notext -config ca.cnf -cert issuer.crt -keyfile issuer.key -in site.csr -out site.crt \\
  -md ${digest} -startdate ${dateIn(fromDays)} -enddate ${dateIn(toDays)}`,
      { cwd: folder, stdio: 'pipe' },
    );
    const [leaf, issuer, root] = ['site', 'issuer', 'root'].map((file) => read(`${file}.crt`));
    return { leaf, issuer, root, chain: leaf + issuer, key: read('site.key') };
  } finally {
    rmSync(folder, { recursive: true });
  }
}
