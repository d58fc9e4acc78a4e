/** What makes containers on this computer behave like a cloud's machines. */

/** A `cloud_init` file. At 2 MB/s, Docker takes equally long to install however many machines share the cores. */
export const SLOW_APT = `#cloud-config
write_files:
  - path: /etc/apt/apt.conf.d/99-slow-mirror
    content: 'Acquire::http::Dl-Limit "2000";'
`;

/** All of the operator's connections to machines share this. */
export const UPLINK_BITS_PER_SECOND = 20_000_000;
