package placement

// coordinates reports whether the partition's leader is a coordinator. After a change of that leader, groups or
// transactions wait until the new one has loaded their state.
func (p *part) coordinates() bool {
	return p.Topic == "__consumer_offsets" || p.Topic == "__transaction_state" || p.Topic == "__share_group_state"
}
