// Command playback captures what users do, and plays the session of one of them into a room at its own pace: "mirror ada to room
// R2". Here the session is six months old, and only in the object store: the topic of the moves has tiered storage.
//
//	playback-moves    → capture (store sessions) ┐
//	playback-requests ───────────────────────────┴→ join → player (store cues, a timer) → playback-rooms
//
// The moves still to be played are kept in a state store, so a playback continues after a restart. To replay a range of a topic
// once, manually, use `millstream replay`.
//
//	go run ./cmd/examples/playback -address localhost:9092 -speed 1
package main
