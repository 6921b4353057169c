# https://taskfile.dev; every task is one or two commands, so that nobody needs the program task to work here.
version: "3"

env:
  CGO_ENABLED: "0"
  GOFLAGS: -trimpath # as in .ci/run, so that both use one build cache

tasks:
  default:
    desc: what has to hold before a merge
    cmds: [.ci/run]

  full:
    desc: every suite with large counts; some hours
    cmds: [.ci/run full]

  build:
    desc: the binary, in bin/
    cmds: [go build -o bin/millstream ./cmd/millstream]

  test:
    desc: the quick tests
    cmds: [go test ./...]

  test:node:
    desc: those, the slow ones and the tests that start a node; they too need only Go
    cmds: [go test -tags node ./... ./tests/bank ./tests/stored]

  race:
    desc: the tests under the race detector (needs a C compiler)
    cmds: [.ci/run race]

  sim:
    desc: "the replicated log from many seeds in one loop; task sim -- -seed 7 replays one"
    cmds: ["go test -count=1 -run 'TestSeeds$' ./partition/partitiontest -args -seeds 200 {{.CLI_ARGS}}"]

  chaos:
    desc: "a cluster in fake time, to whose nodes things happen; task chaos -- -chaos-seed 7 replays one"
    cmds: ["go test -tags integration -count=1 -run 'TestChaos$' ./cluster -args {{.CLI_ARGS}}"]

  fuzz:
    desc: every fuzz target for a few seconds
    cmds: [.ci/run fuzz]

  lint:
    desc: format, vet, the house rules, and golangci-lint on new code
    cmds: [.ci/run format build newcode, go test ./tests/lint]

  gen:
    desc: compile every .proto, and write the generated pages of docs/reference
    cmds:
      - go run -C proto/gen .
      - go test -tags node ./cmd/millstream ./cmd/millstream/cli ./cluster/observe ./cluster/gateway/kafka -run ReferenceOf -rewrite

  release:
    desc: "the files of a release, in dist/; task release -- -version 1.2.3 -platforms linux/amd64"
    cmds: ["go run -C cmd/release . {{.CLI_ARGS}}"]

  release:profile:
    desc: renew the CPU profile with which releases are optimized; needs duckdb
    cmds:
      - rm -rf bin/profiles && mkdir -p bin/profiles && go build -trimpath -o bin/millstream ./cmd/millstream
      - go run -tags integration ./benchmarks/views -n 1 -only 'millstream/.*|eight/.*' -binary "$PWD/bin/millstream" -profiles bin/profiles
      - cd bin && go tool pprof -proto -output ../cmd/release/millstream.pgo millstream profiles/*.pprof

  release:test:
    desc: make a release for this machine and install it, in a root of its own; wants root
    cmds: [.ci/run release/packages]

  bench:
    desc: the packages' own benchmarks; task bench -- ./actors runs one package's
    cmds: ["go test -tags integration -run '^$' -bench . -benchmem {{.CLI_ARGS | default \"./... ./benchmarks/nexmark/event\"}}"]

  bench:log:
    desc: "the log's benchmarks for the record: an hour as root on a quiet machine; task bench:log -- -quick -out /tmp"
    cmds: ["go run ./benchmarks/record {{.CLI_ARGS}}"]

  bench:peers:
    desc: "beside Kafka, JetStream, Redis and kfake: over an hour, on a quiet machine; task bench:peers -- -set kafka, -set replicated, or -quick"
    dir: benchmarks/peers
    cmds:
      - |
        export FOREIGN_CLIENTS="${FOREIGN_CLIENTS:-${XDG_CACHE_HOME:-$HOME/.cache}/millstream/clients}"
        ../../tests/foreign/fetch kafka/4.4.0 java/4.4.0 tools/4.4.0 >/dev/null
        go run . {{.CLI_ARGS}}

  demo:
    desc: a node that shows a topology at work
    cmds: [go run ./cmd/millstream dev --demo]
