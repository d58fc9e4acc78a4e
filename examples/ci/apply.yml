# Applies the plan that was reviewed. Only the default branch may use the secrets of the environment production.
name: apply
on:
  push:
    branches: [main]
    paths: [belt.cluster.yml]
permissions: { contents: read, actions: read }
concurrency: apply
jobs:
  apply:
    runs-on: ubuntu-latest
    environment: production
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      - run: npm install --global --allow-git=root --allow-remote=root '${{ vars.PACKAGE_URL }}'
      - run: gh run download --name "plan-${{ hashFiles('belt.cluster.yml') }}"
        env:
          GH_TOKEN: ${{ github.token }}
      - name: Apply
        run: |
          belt cluster config --trust --yes
          digest=$(sed -n 's/^Digest: //p' plan.txt)
          if [ -n "$digest" ]; then
            belt apply --yes --revert --expect "$digest"
          else
            # The reviewed plan had no changes.
            belt plan --revert --detailed-exitcode
          fi
        shell: bash
        env:
          BELT_IDENTITY: ${{ secrets.CI_IDENTITY }}
          BELT_BACKUP_ACCESS_KEY_ID: ${{ secrets.STORE_KEY_ID }}
          BELT_BACKUP_SECRET_ACCESS_KEY: ${{ secrets.STORE_KEY }}
          HCLOUD_TOKEN: ${{ secrets.CLOUD_TOKEN }}
