// Package router carries messages on plain subjects to who listens, and is what a service behind the NATS door sees of it.
package router
