package report

import (
	"encoding/json"
	"time"
)

// Plugin is a source, a sink, a converter or a transform that a node has.
type Plugin struct {
	Class   string `json:"class"`
	Type    string `json:"type"`
	Version string `json:"version,omitempty"` // set by the gateway

	Doc       string   `json:"documentation,omitempty"`
	Guarantee string   `json:"guarantee,omitempty"`
	Aliases   []string `json:"aliases,omitempty"`
}

// Key describes a setting.
type Key struct {
	Name          string   `json:"name"`
	Type          string   `json:"type"` // STRING, LONG, BOOLEAN, LIST or PASSWORD
	Required      bool     `json:"required"`
	DefaultValue  *string  `json:"default_value"`
	Importance    string   `json:"importance"`
	Documentation string   `json:"documentation"`
	Group         string   `json:"group"`
	Width         string   `json:"width"`
	DisplayName   string   `json:"display_name"`
	Dependents    []string `json:"dependents"`
	Order         int      `json:"order"`

	Choices []string `json:"choices,omitempty"`
}

// Validation lists the problems of settings, key by key.
type Validation struct {
	Name       string    `json:"name"` // of the plugin
	ErrorCount int       `json:"error_count"`
	Groups     []string  `json:"groups"`
	Configs    []Setting `json:"configs"`

	Warnings []string `json:"warnings,omitempty"` // settings that are valid but may surprise
	Notes    []string `json:"notes,omitempty"`    // settings of other products that are accepted and change nothing
}

// Setting is a key with its given value.
type Setting struct {
	Definition Key   `json:"definition"`
	Value      Value `json:"value"`
}

// Value is the value given for a key, and its problems.
type Value struct {
	Name              string   `json:"name"`
	Value             *string  `json:"value"`
	RecommendedValues []string `json:"recommended_values"`
	Errors            []string `json:"errors"`
	Visible           bool     `json:"visible"`
}

// Preview is the first records of a connector, after its transforms.
type Preview struct {
	Records []Record `json:"records"`
}

// Record is a record of a preview.
type Record struct {
	Topic   string            `json:"topic"`
	Key     json.RawMessage   `json:"key"`
	Value   json.RawMessage   `json:"value"`
	Headers map[string]string `json:"headers,omitempty"`
	Time    time.Time         `json:"time,omitzero"`
	Dropped bool              `json:"dropped,omitempty"` // by a transform
	Error   string            `json:"error,omitempty"`   // why it would be a dead letter
}
