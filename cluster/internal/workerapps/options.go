package workerapps

import (
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// inputOptions is apiv1.WorkerInput as it is stored. With the zero value, the key is the id and the value is the message.
type inputOptions struct {
	DecodeKey  bool   `json:"decode_key,omitempty"` // only without the next two
	KeyField   string `json:"key_field,omitempty"`
	ValueField string `json:"value_field,omitempty"`
	Rows       bool   `json:"rows,omitempty"`
	Method     string `json:"method,omitempty"`
}

// outputOptions is apiv1.WorkerOutput as it is stored.
type outputOptions struct {
	Subject    string `json:"subject,omitempty"`
	KeySubject string `json:"key_subject,omitempty"`
}

func inputOptionsOf(in *apiv1.WorkerInput) inputOptions {
	hasField := in.KeyField != "" || in.ValueField != ""
	return inputOptions{(in.DecodeKey || in.Rows) && !hasField, in.KeyField, in.ValueField, in.Rows, in.Method}
}

// parseOptions adds the options of its topics to a type that has all else.
func (t *actorType) parseOptions(from *apiv1.WorkerActorType) error {
	inputs, outputs := map[string]inputOptions{}, map[string]outputOptions{}
	for _, in := range from.InputOptions {
		switch _, twice := inputs[in.Topic]; {
		case twice || !slices.Contains(t.Inputs, in.Topic):
			return fmt.Errorf("%.250q has options twice, or is not among the inputs", in.Topic)
		case in.KeyField != "" && in.ValueField != "":
			return fmt.Errorf("the input %s takes the id both from the key and from the value", in.Topic)
		case in.Method != "" && !slices.Contains(t.Methods, in.Method):
			return fmt.Errorf("the input %s names the method %.80q, which the type lacks", in.Topic, in.Method)
		}
		inputs[in.Topic] = inputOptionsOf(in)
	}
	for _, out := range from.OutputOptions {
		if _, twice := outputs[out.Topic]; twice || !slices.Contains(t.Outputs, out.Topic) {
			return fmt.Errorf("%.250q has options twice, or is not among the outputs", out.Topic)
		}
		outputs[out.Topic] = outputOptions{out.Subject, out.KeySubject}
	}
	// Empty maps are read back as nil, and a type is compared with the stored one.
	if len(inputs) > 0 {
		t.InputOptions = inputs
	}
	if len(outputs) > 0 {
		t.OutputOptions = outputs
	}
	return nil
}

// formatOf returns the oldest format that holds these types.
func formatOf(types []actorType) int {
	if slices.ContainsFunc(types, func(t actorType) bool { return len(t.Methods)+len(t.InputOptions)+len(t.OutputOptions) > 0 }) {
		return optionsVersion
	}
	return formatVersion
}

// checkFormat refuses types that some node could not read. Their format came with the build that stores the messages of blocked actors.
func checkFormat(t *placement.Table, types []actorType) error {
	if err, ok := errors.AsType[*fault.Error](meta.KnowWaitingMessages(t)); ok && formatOf(types) == optionsVersion {
		return fault.New(fault.UnsupportedVersion, "methods and the options of inputs and outputs work when the upgrade from 0.3.0 is finished").
			WithHint("%s", err.Hint)
	}
	return nil
}
