# Shows what a pull request would change. This job has a reader's key, and read-only credentials.
name: plan
on:
  pull_request:
    paths: [belt.cluster.yml]
permissions: { contents: read }
jobs:
  plan:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with: { node-version: 26 }
      - run: npm install --global --allow-git=root --allow-remote=root '${{ vars.PACKAGE_URL }}'
      - name: Plan
        run: |
          belt cluster config --trust --yes
          belt plan --revert | tee plan.txt
          cat plan.txt >>"$GITHUB_STEP_SUMMARY"
        shell: bash
        env:
          BELT_IDENTITY: ${{ secrets.REVIEW_IDENTITY }}
          BELT_BACKUP_ACCESS_KEY_ID: ${{ secrets.STORE_READ_KEY_ID }}
          BELT_BACKUP_SECRET_ACCESS_KEY: ${{ secrets.STORE_READ_KEY }}
          HCLOUD_TOKEN: ${{ secrets.CLOUD_READ_TOKEN }}
      - uses: actions/upload-artifact@v4
        with:
          name: plan-${{ hashFiles('belt.cluster.yml') }}
          path: plan.txt
