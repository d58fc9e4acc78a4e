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
      - { dependency-name: 'node-linux-*', update-types: ['version-update:semver-major'] }
  - package-ecosystem: github-actions
    directory: /
    schedule: { interval: monthly }
