// Package rawworker is a worker that uses nothing but the generated gRPC code, as one in another language would. Its actors count their
// messages.
//
// It is for tests only.
package rawworker
