// Security measures what TLS, rules and logins cost at the Kafka door: in turns, each on a fresh member and directory.
//
// produce writes as much as goes with franz-go. "open" is a member without settings. "rules" asks for a login, and has 1,000 users
// of 50 rules each; the writer is one of them. "tls" asks nobody, and "tls+rules" is both. Everything is read back; a run that lost
// a record prints INVALID.
//
// login has clients connect over TLS, log in, ask for the cluster's name and leave, as often as goes, on a member with those
// users. Client and member share the processors, and a client of SCRAM computes far more than the member: so server_cpu_ms, for
// one login with its handshake, says more than logins_per_s. With PLAIN the member computes instead, unless it has just checked that
// password: "PLAIN" is always the same user, "PLAIN/first" each user once.
package main
