AWSTemplateFormatVersion: "2010-09-09"
Description: An Application Load Balancer in front of Waiter's routers

Parameters:
  Vpc:
    Type: AWS::EC2::VPC::Id
  Subnets:
    Type: List<AWS::EC2::Subnet::Id>
    Description: Public subnets in two or more zones. List their networks in Waiter's trusted-proxies.
  HostSecurityGroup:
    Type: AWS::EC2::SecurityGroup::Id
    Description: The security group of Waiter's hosts
  CertificateArn:
    Type: String

Resources:
  SecurityGroup:
    Type: AWS::EC2::SecurityGroup
    Properties:
      GroupDescription: HTTPS from everywhere
      VpcId: !Ref Vpc
      SecurityGroupIngress:
        - { IpProtocol: tcp, FromPort: 443, ToPort: 443, CidrIp: 0.0.0.0/0 }

  AccessToRouters:
    Type: AWS::EC2::SecurityGroupIngress
    Properties:
      GroupId: !Ref HostSecurityGroup
      SourceSecurityGroupId: !Ref SecurityGroup
      IpProtocol: tcp
      FromPort: 9091
      ToPort: 9091

  LoadBalancer:
    Type: AWS::ElasticLoadBalancingV2::LoadBalancer
    Properties:
      Subnets: !Ref Subnets
      SecurityGroups:
        - !Ref SecurityGroup
      LoadBalancerAttributes:
        # Longer than Waiter waits for an instance and its response together.
        - { Key: idle_timeout.timeout_seconds, Value: "1260" }
        # The host names the token.
        - { Key: routing.http.preserve_host_header.enabled, Value: "true" }

  Routers:
    Type: AWS::ElasticLoadBalancingV2::TargetGroup
    Properties:
      VpcId: !Ref Vpc
      Protocol: HTTP
      Port: 9091
      # Two failed checks take 10 s, which is less than shutdown-notice-ms.
      # If all targets fail the check, the load balancer uses all of them.
      HealthCheckPath: /ready
      HealthCheckIntervalSeconds: 5
      HealthCheckTimeoutSeconds: 3
      UnhealthyThresholdCount: 2
      HealthyThresholdCount: 2

  Listener:
    Type: AWS::ElasticLoadBalancingV2::Listener
    Properties:
      LoadBalancerArn: !Ref LoadBalancer
      Protocol: HTTPS
      Port: 443
      SslPolicy: ELBSecurityPolicy-TLS13-1-2-2021-06
      Certificates:
        - CertificateArn: !Ref CertificateArn
      DefaultActions:
        - Type: forward
          TargetGroupArn: !Ref Routers

Outputs:
  Address:
    Description: Point the names of your tokens here
    Value: !GetAtt LoadBalancer.DNSName
  TargetGroup:
    Description: Register the hosts here
    Value: !Ref Routers
