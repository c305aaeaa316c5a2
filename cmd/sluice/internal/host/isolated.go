package host

// Isolated reports whether this broker reaches no majority of the nodes, so that the cluster may continue without it.
func (p *Peers) Isolated() bool { return p.net.Member != nil && !p.net.Member.Quorum() }
