// Package security tests a node that requires TLS and authentication, through its real listeners and with their clients: every
// request allowed and denied, and its audit events.
package security
