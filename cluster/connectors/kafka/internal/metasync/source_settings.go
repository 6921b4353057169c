package metasync

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
)

// topicsInRequest keeps a response to DescribeConfigs at about a megabyte.
const topicsInRequest = 500

type topicSettings struct {
	values map[string]setting
	err    error
}

// readSettings returns an entry for each topic. Unlike kadm, it lets a denied topic fail alone.
func readSettings(ctx context.Context, source *kgo.Client, topics []string) map[string]topicSettings {
	all := make(map[string]topicSettings, len(topics))
	for some := range slices.Chunk(topics, topicsInRequest) {
		req := kmsg.NewPtrDescribeConfigsRequest()
		for _, name := range some {
			r := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
			req.Resources = append(req.Resources, r)
		}
		resp, err := req.RequestWith(ctx, source)
		missing := topicSettings{err: site.ErrOmitted}
		if err != nil {
			missing.err, resp = err, &kmsg.DescribeConfigsResponse{}
		}
		for _, name := range some {
			all[name] = missing
		}
		for _, r := range resp.Resources {
			if _, asked := all[r.ResourceName]; asked {
				all[r.ResourceName] = settingsOf(r, resp.Version)
			}
		}
	}
	return all
}

func settingsOf(r kmsg.DescribeConfigsResponseResource, version int16) topicSettings {
	s := topicSettings{values: make(map[string]setting, len(r.Configs)), err: kerr.ErrorForCode(r.ErrorCode)}
	for _, c := range r.Configs {
		if c.Value != nil {
			s.values[c.Name] = setting{*c.Value, c.Source == kmsg.ConfigSourceDynamicTopicConfig || version == 0 && !c.IsDefault}
		}
	}
	return s
}
