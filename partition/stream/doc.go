// Package stream is the core of one partition as a stream: its index, the publishes that depend on it, and its queues.
package stream
