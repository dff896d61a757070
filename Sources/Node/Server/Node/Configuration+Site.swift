internal import MartletMembership
internal import MartletSettings

/// The settings 'region' and 'witness', held against the topology.
extension Configuration {
    var site: Site { Site(region: region, isWitness: isWitness) }

    func checkMayFound() throws(StartFailure) {
        guard !isWitness else {
            throw StartFailure(
                "a witness stores no data, so it cannot bootstrap a cluster: start the other nodes "
                    + "first, and name one of them with 'join'")
        }
    }

    /// The change that gives the cluster's only region this node's name for it, if it has none yet.
    func regionNaming(in topology: Topology, as member: Member) -> TopologyChange? {
        guard !isWitness, member.description.site == Site(),
            topology.regions.all.map(\.name) == [Region.defaultName],
            !topology.members.contains(where: { $0.region == region })
        else { return nil }
        return .region(.rename(Region.defaultName, to: region))
    }

    /// Where the settings differ from the member's entry, or leave it without a use.
    func siteWarnings(_ topology: Topology, as member: Member) -> [String] {
        var warnings: [String] = []
        let remedy = "remove the node, and let it join again with an empty data-dir"
        if regionNaming(in: topology, as: member) == nil, region != Region.defaultName,
            region != member.region
        {
            warnings.append(
                "'region' is '\(region)' here, but the cluster has this node in region "
                    + "'\(member.region)', which takes precedence: to rename that region run "
                    + "'martletctl region rename'; to move the node, \(remedy)")
        }
        if isWitness != member.isWitness {
            let (setting, role) = isWitness ? ("yes", "not a witness") : ("no", "a witness")
            warnings.append(
                "'witness' is \(setting) here, but this member is \(role), which takes precedence: "
                    + "to change its role, \(remedy)")
        }
        if member.isWitness, topology.regions[member.region] != nil {
            warnings.append(
                "this witness is in region '\(member.region)', which stores data, so it would be "
                    + "lost with that region: run it at a third site")
        }
        if !member.isWitness, member.isStaying, topology.regions[member.region] == nil {
            warnings.append(
                "region '\(member.region)' stores no data, so this node forwards all commands: run "
                    + "'martletctl region add \(member.region)' once all its nodes have joined")
        }
        return warnings + [topology.layoutWarning()].compactMap(\.self)
    }
}
