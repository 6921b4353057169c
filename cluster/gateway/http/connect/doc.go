// Package connect serves Kafka Connect's REST API, the connectors' webhooks and the routes of mirrors, on the router.
//
//	request → router: origin, authentication → body, bounded → cluster/worker → JSON
//
// Invariants:
//   - A webhook is not authenticated by the router: its connector checks a secret. Webhook bodies have their own memory budget, so
//     anonymous clients cannot use up that of authenticated ones.
//   - No text from a user appears in a header unescaped.
//
// It must not decide about connectors or ACLs: cluster/worker does.
package connect
