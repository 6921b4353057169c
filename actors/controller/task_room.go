package controller

// taskRoom returns the check of Ports.TaskRoom for one request.
func (s *shell) taskRoom() func(topic string, partitions int) error {
	if s.p.TaskRoom == nil {
		return func(string, int) error { return nil }
	}
	planned := map[string]int{}
	for _, j := range s.jobs {
		for _, step := range j.steps {
			if step.sends() && step.replicas != nil {
				planned[step.topic] = max(planned[step.topic], step.partitions)
			}
		}
	}
	return s.p.TaskRoom(planned)
}
