package main

// handoverSuites move leaders under clients of every protocol.
func handoverSuites() []step {
	const folders = "partition partition/stream actors/replica actors/stream cluster/internal/relay cluster/internal/streams tests/handover"
	return []step{suite("handover", 180, folders, nil, goTest{packages: "./tests/handover"})}
}
