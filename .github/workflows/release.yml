# A pushed tag such as v1.2.3 becomes a GitHub release with the files of cmd/release. Nothing is pushed to a registry.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions: {}

env:
  TAG: ${{ github.ref_name }}

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@de0fac2e4500dabe0009e67214ff5f5447ce83dd # v6.0.2
        with:
          persist-credentials: false
      - uses: actions/setup-go@4a3601121dd01d1626a1e23e37211e3254c1c06c # v6.4.0
        with:
          go-version: "1.27"
          check-latest: true # go.mod names the oldest Go that works; a release needs the newest security fixes
          cache: false # nothing that another run has written goes into a release
      - name: Build the files
        run: go run -C cmd/release . -tag "$TAG"
      - uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a # v7.0.1
        with:
          name: dist
          path: dist
          if-no-files-found: error
          compression-level: 0
          retention-days: 7

  # Only this job may write, and it runs no code of the project or of its dependencies.
  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: dist
          path: dist
      - name: Attach the files
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          cd dist
          sha256sum --check --strict "millstream_${TAG#v}_checksums.txt"
          case "$TAG" in *-*) prerelease=true ;; *) prerelease=false ;; esac
          tree="$GITHUB_SERVER_URL/$GH_REPO/blob/$TAG"
          gh release create "$TAG" ./* --verify-tag --prerelease="$prerelease" --title "Millstream ${TAG#v}" \
            --notes "[What has changed]($tree/CHANGELOG.md), and [how to install it]($tree/docs/start/install.md)."
