version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule: { interval: weekly }
    # The bundles also contain indirect dependencies.
    allow:
      - dependency-type: all
    groups:
      compatible:
        update-types: [minor, patch]
    # test/README.md has the reasons, under "Bundled packages".
    ignore:
      - { dependency-name: '@azure/arm-*', update-types: ['version-update:semver-major'] }
      - { dependency-name: '@azure/identity', versions: ['>4.13.1'] }
      - { dependency-name: listr2, update-types: ['version-update:semver-major'] }
      - { dependency-name: '@types/node', update-types: ['version-update:semver-major'] }
      - { dependency-name: 'node-linux-*', update-types: ['version-update:semver-major'] }
      - { dependency-name: 'node-*darwin-*', update-types: ['version-update:semver-major'] }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
