// Package security tests a member that asks for TLS and logins, through its real doors and with their clients: every intent
// allowed and denied, and what the audit says of it.
package security
