// Package worker runs connectors on a member: it keeps them in the metadata, has their tasks placed, and answers for them.
package worker
