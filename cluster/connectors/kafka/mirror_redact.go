package kafka

// The parts of a mirror quote the other cluster's errors as they come. Whatever leaves a mirrorTask passes site.Redact.

import (
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
)

type redactedError struct{ error }

func (e redactedError) Error() string { return site.Redact(e.error.Error()) }
func (e redactedError) Unwrap() error { return e.error }

// redacted takes nil too.
func redacted(err error) error {
	if err == nil || site.Redact(err.Error()) == err.Error() {
		return err
	}
	return redactedError{err}
}

func redactAll(texts []string) {
	for i, text := range texts {
		texts[i] = site.Redact(text)
	}
}

func redactFindings(findings []mirror.Finding) {
	for i := range findings {
		findings[i].What = site.Redact(findings[i].What)
	}
}
