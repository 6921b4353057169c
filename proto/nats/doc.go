// Package nats owns the bytes of the NATS client protocol, and subjects.
package nats
