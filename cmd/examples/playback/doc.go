// Command playback captures what users do, and plays the session of one of them into a room at its own pace: "mirror ada to room
// R2". Here the session is six months old.
//
//	playback-moves    → capture (store sessions) ┐
//	playback-requests ───────────────────────────┴→ join → player (store cues, a timer) → playback-rooms
//
// The moves that are still to be played lie in a store, so a playback goes on after a restart. To play a stretch of a topic once,
// by hand, there is `millstream replay`.
//
//	go run ./cmd/examples/playback -address localhost:9092 -speed 1
package main
