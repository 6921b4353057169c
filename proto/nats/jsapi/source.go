package jsapi

import "time"

// StreamSource is a stream's mirror, or one of its sources.
type StreamSource struct {
	Name              string             `json:"name"`
	OptStartSeq       uint64             `json:"opt_start_seq,omitempty"`
	OptStartTime      *time.Time         `json:"opt_start_time,omitempty"`
	FilterSubject     string             `json:"filter_subject,omitempty"`
	SubjectTransforms []SubjectTransform `json:"subject_transforms,omitempty"`
	Consumer          *SourceConsumer    `json:"consumer,omitempty"`

	External *ExternalStream `json:"external,omitempty"` // parsed only to be rejected
}

// SourceConsumer is a consumer of the origin through which it is read.
type SourceConsumer struct {
	Name           string `json:"name,omitempty"`
	DeliverSubject string `json:"deliver_subject,omitempty"`
}

// ExternalStream locates an origin in another account or domain.
type ExternalStream struct {
	APIPrefix     string `json:"api"`
	DeliverPrefix string `json:"deliver"`
}

// StreamSourceInfo is the state of a StreamSource.
type StreamSourceInfo struct {
	Name              string             `json:"name"`
	Lag               uint64             `json:"lag"`
	Seq               uint64             `json:"seq,omitempty"` // of the origin, up to which it is copied
	Active            time.Duration      `json:"active"`        // since the origin last responded; -1 for never
	Error             *SourceError       `json:"error,omitempty"`
	FilterSubject     string             `json:"filter_subject,omitempty"`
	SubjectTransforms []SubjectTransform `json:"subject_transforms,omitempty"`
}

// SourceError says why a StreamSource does not copy, or what it has missed.
type SourceError struct {
	Code        int    `json:"code"`
	ErrCode     int    `json:"err_code"`
	Description string `json:"description,omitempty"`
}

// StreamAlternate is a stream or one of its mirrors.
type StreamAlternate struct {
	Name    string `json:"name"`
	Cluster string `json:"cluster"`
}
