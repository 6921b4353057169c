# The standard set, for new code (.ci/run newcode). An error of Close, of printing or of removing a temporary file says
# nothing that anybody could act on here: what has to last is synced, and that error is checked.
version: "2"
linters:
  default: standard
  exclusions:
    presets: [std-error-handling]
run:
  build-tags: [node, integration]
  allow-parallel-runners: true
