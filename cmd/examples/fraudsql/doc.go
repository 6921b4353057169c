// Command fraudsql finds cards that are tried too often, with the one statement in fraud.sql. The topic is not declared: its
// columns are inferred from its records. A server runs the same file with `millstream sql -f fraud.sql`.
//
//	authorization_attempts (JSON) → count by card, in five minutes → more than three → possible_fraud
package main
