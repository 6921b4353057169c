// Package servers starts the real systems that connectors and object stores are tested against, on loopback and in temporary
// folders. A test skips with the reason where a system is not installed, and without the build tag integration.
//
// A server is started once for all tests of a package, whose TestMain calls StopAll.
//
// MongoDB and SeaweedFS are in packages below this one, so that only their own tests link their large clients.
//
// It must not depend on a connector.
package servers
