package kafkaserver

import (
	"fmt"
	"os"
	"path/filepath"
)

// Plant stores the first segment of a partition whose topic does not exist yet. Kafka loads it when the topic is created. That gives a
// test what no producer can: a log that starts at a high offset, or records in an old format. The segment may be empty.
func (s *Server) Plant(topic string, partition int32, start int64, segment []byte) error {
	file := s.Segment(topic, partition, start)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		return err
	}
	return os.WriteFile(file, segment, 0o600)
}

// Segment is the file of a partition's segment that starts at an offset.
func (s *Server) Segment(topic string, partition int32, start int64) string {
	return filepath.Join(s.Data(), fmt.Sprintf("%s-%d", topic, partition), fmt.Sprintf("%020d.log", start))
}
